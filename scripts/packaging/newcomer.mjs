// `npm run newcomer`: each way to install that docs/get-started/install.md names, in an empty directory, and then the
// commands of README.md, up to a value that outlives the leader that accepted it. It runs the text of these
// documents, so that a command which a reader copies is one that works. Each way runs with every supported version of
// its package manager, unless `--sample` is given.
import { copyFileSync, cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MANAGERS, toolsOf, withoutRegistry } from './installers.mjs'
import { emptyProject, freePort, run, runAll, start } from './newcomer-commands.mjs'
import { programProblems } from './pack-consumer.mjs'
import { createCommand, installCommands, packForCheck } from './pack.mjs'
import { checkLua } from './packed-lua.mjs'
import { main, root } from '../setup.mjs'
import { withDependencies } from './workspace.mjs'

const CLONE = '/path/to/quorate'
/** For `--sample`: a package manager, and a text that selects one of its ways. */
const SAMPLE = { 'npm@10.': 'create-quorate', 'npm@12.': 'git+', 'pnpm@12.': '/quorate.tgz' }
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
  const guide = commandsOf('docs/get-started/install.md')
  if (!guide.includes(`${install.replace('/path/to/this/clone', CLONE)}\n`))
    throw new Error(`the install guide must have the command of README.md: ${install}`)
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
  await withoutRegistry(folder, () => run(commands, folder, tools))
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
  if (!commands.includes('git+')) return result
  const [problem] = programProblems(folder, ['quorate', 'quorate/raft', 'quorate/transport-ws'])
  if (problem !== undefined) throw new Error(problem)
  return `${result}; programs import it`
}

await main(async () => {
  const work = mkdtempSync(join(tmpdir(), 'quorate-newcomer-'))
  try {
    const packed = join(work, 'packed')
    packForCheck(packed)
    const ways = commandsOf('docs/get-started/install.md')
      .flatMap(expand)
      .flatMap((text) => {
        const managers = MANAGERS.filter(({ command }) =>
          new RegExp(`^${command} `, 'm').test(text),
        )
        if (managers.length === 0) throw new Error(`no package manager runs\n${text}`)
        return managers.map((manager) => ({ text, manager }))
      })
    const sample = Object.entries(SAMPLE).map(([source, part]) => {
      const way = ways.find(
        ({ text, manager }) => manager.source.startsWith(source) && text.includes(part),
      )
      if (way === undefined) throw new Error(`the install guide has no ${part} for ${source}`)
      return way
    })
    const chosen = process.argv.includes('--sample') ? sample : ways
    const checks = chosen.map(({ text, manager }, at) => ({
      title: `${manager.source}: ${text.trim()}`,
      async check() {
        const folder = emptyProject(join(work, `newcomer-${at}`))
        const tools = await toolsOf(manager, work)
        // Concurrent runs of npx with one tarball path would share a directory of its cache.
        const files = `${folder}-packed`
        cpSync(packed, files, { recursive: true })
        const commands = text.replaceAll(`${CLONE}/packed`, files).replaceAll(CLONE, root)
        const started = performance.now()
        const result = await follow(commands, folder, tools)
        const node = (await run('node --version', folder, tools)).trim()
        const seconds = ((performance.now() - started) / 1000).toFixed(0)
        console.log(`$ ${text.trim()}\n  ${result} (${manager.source}, node ${node}, ${seconds} s)`)
      },
    }))
    await runAll(checks)
    console.log(`${chosen.length} installations, each up to a value that outlives its leader`)
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
})
