// The generated reference tables match the code, and packed READMEs link only to what they ship with.
import { existsSync } from 'node:fs'
import { posix } from 'node:path'
import { expect, it } from 'vitest'
import { metricsIn } from '../docs/metric-definitions.mjs'
import { packedManual } from '../packaging/packed-manual.mjs'
import { allPackages } from '../packaging/workspace.mjs'
import { loadDefinitions, outdatedPages } from '../docs/reference.mjs'

const packages = new URL('../../packages/', import.meta.url)

it('reference tables are current; `npm run reference` updates them', async () => {
  const definitions = await loadDefinitions()
  expect([...outdatedPages(definitions).keys()]).toEqual([])
  const changed = { ...definitions, settings: definitions.settings.slice(1) }
  expect([...outdatedPages(changed).keys()]).toEqual(['docs/reference/configuration.md'])
})

it('a metric whose help text cannot be read is refused instead of omitted', () => {
  expect(metricsIn(`metrics.histogram(\n  'kv_wait_seconds',\n  'time in queue')`)).toEqual([
    { name: 'kv_wait_seconds', type: 'histogram', help: 'time in queue' },
  ])
  expect(() => metricsIn(`metrics.gauge('kv_waiting', help)`)).toThrow('kv_waiting')
})

it.each(allPackages().map(({ folder }) => folder))(
  'every link in the packed manual of %s resolves',
  (folder) => {
    const files = packedManual(folder, undefined)
    const targets = [...files].flatMap(([file, text]) =>
      typeof text === 'string'
        ? [...text.replaceAll(/^```.*?^```/gms, '').matchAll(/\]\(([^):#\s]+)[#)]/g)].map(
            ([, path = '']) => posix.join(posix.dirname(file), path),
          )
        : [],
    )
    const isSource = (path: string): boolean =>
      path.startsWith('src/') && existsSync(new URL(`${folder}/${path}`, packages))
    expect(targets).not.toEqual([])
    expect(targets.filter((path) => !files.has(path) && !isSource(path))).toEqual([])
  },
)

it('a packed README links to the repository if its URL is known', () => {
  const files = packedManual('kv', 'https://example.com/owner/name')
  expect([...files.keys()]).toEqual(['README.md'])
  expect(files.get('README.md')).toContain(
    '](https://example.com/owner/name/blob/main/docs/develop/keys.md)',
  )
})
