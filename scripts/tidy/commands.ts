// The npm name `quorate` belongs to another project. Where ours is not installed, `npx quorate` offers to
// download and run that one, so documents and messages may suggest it only right after an installation.
import type { FileRule } from './rule.ts'

const NAME = 'no-bare-npx'
/** With a subcommand, so that a text can still warn of the command. */
const BARE_NPX = /\bnpx (?:-y |--yes )?quorate [a-z-]/
const INSTALLATION = /\b(?:npm install|(?:pnpm|yarn|bun) add)\b|\bnpm run pack -- quorate\b/

/** `npx quorate` follows an installation in the same section of a document, and is in no message. */
export const noBareNpx: FileRule = {
  name: NAME,
  applies: (path) =>
    /\.md$|^deploy\/|^(?:packages|apps)\/[^/]+\/(?:src|web|templates)\//.test(path),
  check({ path, text }) {
    let isInstalled = false
    let isCode = false
    return text.split('\n').flatMap((row, index) => {
      if (row.trimStart().startsWith('```')) isCode = !isCode
      if (!isCode && row.startsWith('#')) isInstalled = false
      if (path.endsWith('.md') && INSTALLATION.test(row)) isInstalled = true
      if (isInstalled || !BARE_NPX.test(row)) return []
      const message = 'write "quorate", or "npx --no quorate", which never downloads a package'
      return [{ rule: NAME, path, line: index + 1, message }]
    })
  },
}
