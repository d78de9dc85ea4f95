// Keeps deprecated names out of what the linter's `no-deprecated` cannot resolve: code blocks, project templates and
// messages. The names come from the `@deprecated` tags, so a new deprecation needs no entry here.
import { isPackageSource, type FileRule, type SourceFile } from './rule.ts'

/** The declaration after a deprecating comment. */
const declaration = /@deprecated[^]*?\*\/\s*(?:\/\/.*\s*)?(?:[a-z]+ )*(\w+)/g
/** Names of one word, such as `Kv`, also have current meanings, and are left to the linter. */
const compound = /[a-z][A-Z]/
const codeBlock = /```[^]*?```/g
const commentOrString = /\/\*[^]*?\*\/|\/\/.*|'[^'\n]*'|"[^"\n]*"|`[^`\n]*`/g
const template = /^packages\/create-quorate\/templates\//
/** Like the changelogs, these describe old programs, or report the misuse of a deprecated function. */
const exempt: ReadonlySet<string> = new Set([
  'docs/operate/upgrades.md',
  'packages/cluster/src/store/sharded-store.ts',
  'packages/runtime/src/program/calls/session-client.ts',
])

/** The parts of a file that users copy or follow. */
function adviceIn({ path, text }: SourceFile): string[] {
  if (template.test(path)) return [text]
  const strings = isPackageSource(path) ? (text.match(commentOrString) ?? []) : []
  const messages = strings.filter((one) => !one.startsWith('/') && one.includes(' '))
  return [...(text.match(codeBlock) ?? []), ...messages]
}

/** No example or message uses a name that one of `files` deprecates. */
export function noDeprecatedAdvice(files: readonly SourceFile[]): FileRule {
  const rule = 'no-deprecated-advice'
  const names = files
    // The internals of core keep their names in `@quorate/core/internal`.
    .filter(({ path }) => isPackageSource(path) && path !== 'packages/core/src/deprecated.ts')
    .flatMap(({ text }) => Array.from(text.matchAll(declaration), ([, name = '']) => name))
  const deprecated = new Set(names.filter((name) => compound.test(name)))
  return {
    name: rule,
    applies: (path) =>
      !exempt.has(path) &&
      !path.endsWith('CHANGELOG.md') &&
      (isPackageSource(path) || template.test(path) || path.endsWith('.md')),
    check: (file) =>
      adviceIn(file).flatMap((advice) => {
        const name = advice.match(/\w+/g)?.find((word) => deprecated.has(word))
        if (name === undefined) return []
        const before = file.text.slice(0, file.text.indexOf(advice) + advice.indexOf(name))
        const message = `${name} is deprecated: use its replacement`
        return { rule, path: file.path, line: before.split('\n').length, message }
      }),
  }
}
