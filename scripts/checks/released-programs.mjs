// `npm run released-programs`: the programs in the manual of the previous release, taken from git history, must compile
// against today's sources, and those that ran must still print the same. Arguments select documents.
import { checkExamples, examplesOf } from '../docs/readme-code.mjs'
import { PREVIOUS, hasReleases, releasedFile, releasedFiles } from '../release/releases.mjs'
import { main } from '../setup.mjs'

const MANUAL = /^(?:README|packages\/[^/]+\/README|docs\/(?!adr\/|internals\/).+)\.md$/
/**
 * A program with a fixed address is only compiled, because that address belongs to something else. So is one that needs a SQLite driver.
 */
const NEEDS_MORE = /\b\d+\.\d+\.\d+\.\d+:\d|localhost:\d|sqliteStorage\(/

/**
 * The programs that must change for the next release, each with its upgrade step from the changelog. Empty the list after a release.
 * @type {readonly { file: string, find: string, replace: string }[]}
 */
const UPGRADE_STEPS = [
  {
    file: 'packages/rate-limit/README.md',
    find: 'rateLimitStore(kv)',
    replace: "rateLimitStore(kv, { prefix: 'rate-limit/' })",
  },
]

/**
 * A released document after its upgrade steps.
 * @param {string} file
 */
function upgraded(file) {
  let text = releasedFile(PREVIOUS, file)
  for (const { find, replace } of UPGRADE_STEPS.filter((step) => step.file === file)) {
    if (!text.includes(find)) throw new Error(`${file} of ${PREVIOUS} does not contain ${find}`)
    text = text.replace(find, replace)
  }
  return text
}

await main(async () => {
  if (!hasReleases()) return
  const named = process.argv.slice(2)
  const files =
    named.length > 0 ? named : releasedFiles(PREVIOUS).filter((file) => MANUAL.test(file))
  const examples = files.flatMap((file) => examplesOf(file, upgraded(file)))
  const ran = await checkExamples(examples, ({ code }) => !NEEDS_MORE.test(code))
  console.log(`${examples.length} programs of ${PREVIOUS} compile, ${ran} of them ran`)
})
