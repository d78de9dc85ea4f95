// Keeps the source, and the API reference that is generated from it, about today's product.
import type { FileRule } from './rule.ts'

/** The releases before 0.8.0, the oldest that may run beside this one. The guards exclude addresses such as 0.0.0.0. */
const oldRelease = /(?<![\w.])0\.(?:[1-7]\.\d+|0\.0)(?!\.?\d)|\ba98b7fd\b/

/** Only the readers of old data name an old release, and no name is kept merely for old programs. */
export const noOldReleases: FileRule = {
  name: 'no-old-releases',
  applies: (path) => /^packages\/[^/]+\/src\//.test(path),
  check: ({ path, text }) =>
    text.split('\n').flatMap((line, at) => {
      const message = objectionTo(line, path)
      return message === undefined ? [] : { rule: 'no-old-releases', path, line: at + 1, message }
    }),
}

function objectionTo(line: string, path: string): string | undefined {
  if (line.includes('@deprecated'))
    return 'deprecates a name: delete it, and add an upgrade step to the changelog'
  const [release] = oldRelease.exec(line) ?? []
  if (release === undefined || path.includes('/stored-formats/')) return undefined
  return `names release ${release}: explain today's rule, or move the reader of its data to stored-formats`
}
