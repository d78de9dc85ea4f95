// The built package compiles little code before its first call, and a running host needs none of its modules on disk.
import { execFile } from 'node:child_process'
import { cpSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'

const HOME = join(import.meta.dirname, '..', '..')

/** Prints the size of each compiled file outside Node, which a debugger is told when it connects. */
const REPORT_SIZES = `
  import { Session } from 'node:inspector'
  process.on('exit', () => {
    const [session, sizes] = [new Session(), []]
    session.connect()
    session.on('Debugger.scriptParsed', ({ params }) => params.url.startsWith('file:') && sizes.push(params.length))
    session.post('Debugger.enable')
    session.disconnect()
    console.error(JSON.stringify(sizes))
  })`

const node = (args: readonly string[], cwd = HOME) =>
  promisify(execFile)(process.execPath, args, { cwd, env: { ...process.env, NODE_OPTIONS: '' } })

/** The output of a program that imports its own copy of the package, and deletes that copy with `upgrade()`. */
async function runWithUpgrade(body: string, flags: readonly string[] = []): Promise<string> {
  const copy = mkdtempSync(join(tmpdir(), 'quorate-upgrade-'))
  onTestFinished(() => rmSync(copy, { recursive: true }))
  const filter = (path: string): boolean => !/(?:\.map|\.c?ts|types|web)$/.test(path)
  for (const name of ['dist', 'package.json'])
    cpSync(join(HOME, name), join(copy, name), { recursive: true, filter })
  symlinkSync(join(HOME, 'node_modules'), join(copy, 'node_modules'))
  const program = `
    import { rmSync } from 'node:fs'
    import { connect, openStore } from 'quorate'
    const upgrade = () => rmSync('dist', { recursive: true })
    ${body}`
  return (await node([...flags, '--input-type=module', '-e', program], copy)).stdout.trim()
}

it.each([
  { args: 'dist/index.js', filesMax: 38, kilobytesMax: 335 },
  { args: 'bin/quorate.mjs --help', filesMax: 22, kilobytesMax: 250 },
  { args: 'bin/quorate.mjs help get', filesMax: 90, kilobytesMax: 1_350 },
])('$args compiles at most $kilobytesMax kB', async ({ args, filesMax, kilobytesMax }) => {
  const report = `data:text/javascript,${encodeURIComponent(REPORT_SIZES)}`
  const { stderr } = await node(['--import', report, ...args.split(' ')])
  const sizes = JSON.parse(stderr) as number[]
  expect(sizes.reduce((sum, size) => sum + size) / 1_000).toBeLessThanOrEqual(kilobytesMax)
  expect(sizes.length).toBeLessThanOrEqual(filesMax)
})

it('a process with a host serves, connects and reopens after an upgrade has removed its modules', async () => {
  const output = await runWithUpgrade(`
    const options = { data: 'data', shards: 1, clients: 0, topics: true }
    const first = await openStore(options)
    upgrade()
    await first.topics.createTopic('orders', { partitions: 1 })
    const client = await connect(first.clientAddress)
    await client.put('greeting', 'hello')
    await client.close()
    await first.close()
    const second = await openStore(options)
    console.log((await second.kv.get('greeting')).text())
    await second.close()`)
  expect(output).toBe('hello')
})

it('the first openStore asks for a restart if the package was upgraded since its import', async () => {
  const output = await runWithUpgrade(`
    upgrade()
    await openStore({ data: 'data' }).catch(({ code, message }) => console.log(code, message))`)
  expect(output).toMatch(/^NOT_SUPPORTED .*restart the process/)
})

it('calls ignore changes of their options while the code loads', async () => {
  const output = await runWithUpgrade(`
    import { recoverStore, recoveryReport } from 'quorate'
    // Recovery refuses a store that was closed before its shards stored anything, so a scan waits for all of them.
    const finish = async (store) => {
      for await (const entry of store.kv?.scan() ?? []) console.log(entry)
      await store.close?.()
    }
    for (const call of [openStore, recoveryReport, recoverStore]) {
      const options = { data: 'data' }
      const result = call(options)
      options.data = 7
      console.log(await result.then(finish).then(() => 'done', String))
    }`)
  expect(output.split('\n')).toEqual(['done', 'done', 'done'])
})

it('the entry point for bundlers loads no code after its import', async () => {
  const body = `
    import { recoverStore } from 'quorate'
    upgrade()
    const store = await openStore({ data: 'data', shards: 1, clients: 0 })
    const client = await connect(store.clientAddress)
    await client.put('greeting', 'hello')
    await client.close()
    await store.close()
    console.log((await recoverStore({ data: 'data' })).outcome)`
  expect(await runWithUpgrade(body, ['--conditions=module'])).toBe('unchanged')
})
