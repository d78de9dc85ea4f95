// `npm run newcomer`: each way to install that docs/get-started/install.md names, in an empty directory, and then the
// commands of README.md, up to a value that outlives the leader that accepted it. It runs the text of these
// documents, so that a command which a reader copies is one that works. `--sample` tries two of the ways.
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { freePort, pnpmTool, run, runAll, start } from './newcomer-commands.mjs'
import { otherNodes } from './other-nodes.mjs'
import { programProblems } from './pack-consumer.mjs'
import { createCommand, installCommands, packForCheck } from './pack.mjs'
import { checkLua } from './packed-lua.mjs'
import { main, root } from './setup.mjs'
import { withDependencies } from './workspace.mjs'

const CLONE = '/path/to/quorate'
const program = 'parts-cluster.mjs'

/**
 * The blocks of shell commands in a document.
 * @param {string} file relative to the root
 */
function commandsOf(file) {
  const text = readFileSync(join(root, file), 'utf8')
  return [...text.matchAll(/^```sh\n([\s\S]*?)^```$/gm)].map(([, block = '']) => block)
}

/**
 * The commands that a block of the install guide stands for: itself, or what its `npm run pack` prints.
 * @param {string} block
 */
function expand(block) {
  const [, names] = /^npm run pack -- (.+)\n$/.exec(block) ?? []
  if (names === undefined) return [block]
  const packed = `${CLONE}/packed`
  if (names === 'create-quorate')
    return [`${createCommand(packed)}\ncd notes\nnpm install\nnpm test`]
  return Object.values(installCommands(packed, withDependencies(names.split(' '))))
}

/** What README.md says to type once `quorate` is installed: the demo, and commands that use it. */
function firstCommands() {
  const block = commandsOf('README.md').find((text) => text.startsWith('npm install')) ?? ''
  const [install = '', demo = '', ...others] = block
    .split('\n')
    .map((row) => row.replace(/ +#.*/, ''))
    .filter((row) => row !== '')
  if (!install.startsWith('npm install') || !demo.endsWith('quorate demo') || others.length < 2)
    throw new Error('README.md has no block with an installation, the demo and commands for it')
  return { demo, others }
}

/**
 * Ends the process of the host that leads the shard of a key.
 * @param {string} dashboard
 * @param {string} key
 */
async function killLeader(dashboard, key) {
  /** @returns {Promise<any>} */
  const ask = async (/** @type {string} */ path) => (await fetch(`${dashboard}${path}`)).json()
  for (;;) {
    const { shard } = await ask(`/api/key?key=${encodeURIComponent(key)}`)
    const { hosts } = await ask('/api/cluster')
    const leader = hosts.find((/** @type {any} */ host) =>
      host.shards.some((/** @type {any} */ one) => one.shard === shard && one.role === 'leader'),
    )
    // Right after the start a host may not have heard from all others.
    if (!leader?.pid) continue
    process.kill(leader.pid, 'SIGKILL')
    return leader.id
  }
}

/**
 * Uses the command, as README.md says.
 * @param {string} folder
 * @param {readonly string[]} tools
 */
async function useCommand(folder, tools) {
  const { demo, others } = firstCommands()
  const cluster = start(`${demo} --port ${await freePort()}`, folder, tools)
  try {
    const [, dashboard = ''] = await cluster.until(/dashboard +(\S+)[\s\S]*ctrl-C/)
    const page = await (await fetch(dashboard)).text()
    if (!page.includes('<title>Quorate</title>')) throw new Error(`${dashboard} is no dashboard`)
    for (const command of others) await run(command, folder, tools)
    const read = others.at(-1) ?? ''
    const id = await killLeader(dashboard, 'greeting')
    const value = await run(read, folder, tools)
    if (value.trim() !== 'hello') throw new Error(`after the loss of ${id}: ${read}\n${value}`)
    return `hello, after the loss of ${id}`
  } finally {
    await cluster.interrupt()
  }
}

/**
 * Starts the service that `npm create quorate` has made, and ends npm as a supervisor does.
 * @param {string} folder
 * @param {readonly string[]} tools
 */
async function useService(folder, tools) {
  const service = start(`PORT=${await freePort()} exec npm start`, folder, tools)
  const [, address = ''] = await service.until(/(http:\S+)(?:[\s\S]*kill -9){3}/)
  const { status } = await fetch(`${address}/today`, { method: 'PUT', body: 'buy milk' })
  await service.terminate()
  if (status !== 204) throw new Error(`the new service answered with HTTP status ${status}`)
}

/**
 * One newcomer: installs, and does the main job with what is there.
 * @param {string} commands
 * @param {string} folder
 * @param {readonly string[]} tools
 */
async function follow(commands, folder, tools) {
  await run(commands, folder, tools)
  if (commands.includes('create-quorate')) {
    await useService(join(folder, 'notes'), tools)
    return 'the tests of the new service pass, and it ends with npm'
  }
  if (!existsSync(join(folder, 'node_modules', 'quorate'))) {
    copyFileSync(join(root, 'tests/integration/test/composition', program), join(folder, program))
    return (await run(`node ${program} ${await freePort()}`, folder)).trim()
  }
  const result = await useCommand(folder, tools)
  await checkLua('quorate/resp', folder, tools)
  // What comes from git has a manifest of its own; `npm run pack-check` compiles with the packed ones.
  if (!commands.startsWith('npm install git+')) return result
  const [problem] = programProblems(folder, ['quorate', 'quorate/raft', 'quorate/transport-ws'])
  if (problem !== undefined) throw new Error(problem)
  return `${result}; programs import it`
}

await main(async () => {
  const work = mkdtempSync(join(tmpdir(), 'quorate-newcomer-'))
  try {
    const packed = join(work, 'packed')
    packForCheck(packed)
    const bin = pnpmTool(work)

    const ways = commandsOf('docs/get-started/install.md')
      .flatMap(expand)
      .map((text) => ({ text, tools: [bin] }))
    const packedWay = ways.find(({ text }) => /^npm install .*\/quorate\.tgz$/m.test(text))
    if (packedWay === undefined)
      throw new Error('no installation of the packed quorate is documented')
    const fromGit = ways.filter(({ text }) => text.startsWith('npm install git+'))
    for (const node of otherNodes().values())
      for (const way of [packedWay, ...fromGit]) ways.push({ ...way, tools: [dirname(node), bin] })
    // The last way installs from git on the newest Node.
    const sample = ways.filter((way) => way === ways.at(-1) || way.text.includes('create-quorate'))
    const chosen = process.argv.includes('--sample') ? sample : ways
    const checks = chosen.map(({ text, tools }, at) => ({
      title: `$ ${text.trim()}`,
      async check() {
        const folder = join(work, `newcomer-${at}`)
        mkdirSync(folder)
        const commands = text.replaceAll(`${CLONE}/packed`, packed).replaceAll(CLONE, root)
        const started = performance.now()
        const result = await follow(commands, folder, tools)
        const node = (await run('node --version', folder, tools)).trim()
        const seconds = ((performance.now() - started) / 1000).toFixed(0)
        console.log(`$ ${text.trim()}\n  ${result} (node ${node}, ${seconds} s)`)
      },
    }))
    await runAll(checks)
    console.log(`${chosen.length} installations, each up to a value that outlives its leader`)
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
})
