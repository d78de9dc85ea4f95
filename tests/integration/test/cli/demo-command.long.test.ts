// The cluster that `npm start` runs: what it prints, that a host which ends is started again until
// it starts, and what a directory of an earlier one means.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { networkInterfaces, tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { CLI, freePort, runCommand, SHORT_LIVED, startWithNpx } from '../support/processes.ts'

let data: string
let port: number
let running: Demo | undefined

interface Demo {
  /** Everything printed so far. */
  readonly output: () => string
  /** Resolves once what was printed matches. */
  until(pattern: RegExp): Promise<RegExpExecArray>
  /** Presses ctrl-C; resolves with the exit code. */
  stop(): Promise<number | null>
}

const base = (): string[] => ['demo', '--data', data, '--port', String(port), '--storage', 'memory']

async function startDemo(...args: string[]): Promise<Demo> {
  const child = spawn(process.execPath, [...SHORT_LIVED, CLI, ...base(), '--shards', '2', ...args])
  let text = ''
  let wake = (): void => {}
  const hear = (part: Buffer): void => {
    text += part.toString()
    wake()
  }
  child.stdout.on('data', hear)
  child.stderr.on('data', hear)
  child.once('exit', () => wake())
  const until: Demo['until'] = async (pattern) => {
    for (;;) {
      const found = pattern.exec(text)
      if (found !== null) return found
      if (child.exitCode !== null) throw new Error(`the demo ended (${child.exitCode}): ${text}`)
      await new Promise<void>((resolve) => (wake = resolve))
    }
  }
  running = {
    output: () => text,
    until,
    async stop() {
      if (child.exitCode === null) {
        const exited = once(child, 'exit')
        child.kill('SIGINT')
        await exited
      }
      return child.exitCode
    },
  }
  await until(/ctrl-C stops all of it/)
  return running
}

/** The process of a host, once the host that is asked has heard from it. */
async function pidOf(id: string): Promise<number> {
  return eventually(async () => {
    const response = await fetch(`http://127.0.0.1:${port}/api/cluster`)
    const { hosts } = (await response.json()) as { hosts: { id: string; pid: number }[] }
    return hosts.find((host) => host.id === id)?.pid ?? 0
  })
}

beforeAll(async () => {
  data = await mkdtemp(join(tmpdir(), 'quorate-demo-'))
  // Three hosts take two ports each.
  port = await freePort([1, 2, 99, 100, 101, 102])
})
afterEach(async () => {
  await running?.stop()
})
afterAll(() => rm(data, { recursive: true, force: true }))

describe('the demo', () => {
  it('ends with npx', { tags: 'soak' }, async () => {
    const shell = startWithNpx(...base(), '--shards', '2')
    for await (const part of shell.stdout) if (String(part).includes('ctrl-C stops')) break
    const host = await pidOf('b')
    shell.kill('SIGTERM')
    // The output is closed once the demo has ended, and it stops its hosts before.
    await once(shell, 'close')
    expect(() => process.kill(host, 0)).toThrow(/ESRCH/)
  })

  it('starts a host again until it starts', { tags: 'soak' }, async () => {
    const demo = await startDemo()
    expect(demo.output()).not.toContain('"level"')
    process.kill(await pidOf('b'), 'SIGKILL')
    await demo.until(/host b ended \(SIGKILL\); it is started again in 2 s/)
    const squatter = createServer((socket) => socket.destroy())
    await once(squatter.listen(port + 101, '127.0.0.1'), 'listening')
    await demo.until(/host b did not start \(exit code 8\); it is started again in 4 s/)
    await new Promise((resolve) => squatter.close(resolve))
    await demo.until(/host b is back/)
    expect(await runCommand('put', 'x', 'y', '--data', data)).toMatchObject({ code: 0 })
    expect(await demo.stop()).toBe(0)
  })

  it('stops a rolling restart at a failed migration, while the last old host serves', async () => {
    const [module, own] = [join(data, 'tally.mjs'), ['--data', join(data, 'stores')]]
    const library = new URL('index.js', pathToFileURL(CLI)).href
    const write = (more: string): Promise<void> =>
      writeFile(
        module,
        `import { defineStore } from '${library}'
        export default defineStore({ name: 'tally', shards: 1, initial: { n: 0 }, commands: { add: (s) => ++s.n }, ${more} })`,
      )
    const add = async (): Promise<string> =>
      (await runCommand('stores', 'call', 'tally', 'add', ...own)).out.trim()
    await write('')
    await startDemo(
      ...own,
      '--storage',
      'fs',
      '--stores',
      module,
      '--store-origins',
      'http://localhost:5173',
    )
    expect(await add()).toBe('1')
    await write('version: 2, migrations: { 2: (s) => s.no.such.field }')
    expect((await runCommand('restart', 'a', 'b', 'c', ...own)).err).toContain('host b runs, but')
    expect(await add()).toBe('2')
  })

  it('keeps its dashboard at one address, whichever host is paused or killed', async () => {
    const demo = await startDemo()
    const [, origin = ''] = await demo.until(/dashboard +(\S+)/)
    const put = async (from: string): Promise<number> => {
      const sent = { method: 'PUT', body: 'v', headers: { origin: from } }
      return (await fetch(`${origin}/v1/kv/k?timeoutMs=60000`, sent)).status
    }
    expect([await put(origin), await put('http://other.example')]).toEqual([200, 403])
    const page = async (): Promise<string> => (await fetch(origin)).text()
    const pids = await Promise.all(['a', 'b', 'c'].map(pidOf))
    for (const pid of pids) {
      process.kill(pid, 'SIGSTOP')
      expect(await page()).toContain('<title>Quorate</title>')
      process.kill(pid, 'SIGCONT')
    }
    // One of these two has served the last page.
    for (const pid of pids.slice(0, 2)) process.kill(pid, 'SIGKILL')
    expect(await page()).toContain('<title>Quorate</title>')
    expect(await demo.stop()).toBe(0)
  })

  it('begins anew where nothing was kept, and says so', async () => {
    const demo = await startDemo('--shards', '3', '--nodes', '1')
    expect(demo.output()).toMatch(/--shards 2 .*--storage memory kept no data: this is a new one/)
    expect(demo.output()).toContain('3 shards of 1 replica')
    expect(await runCommand('get', 'x', '--data', data)).toMatchObject({ code: 3 })
    expect(await demo.stop()).toBe(0)
  })

  it('keeps a cluster that was swapped from memory to disk: other flags are refused, and recover reads its directory', async () => {
    const swapped = await mkdtemp(join(data, 'swapped-'))
    const layout = '--nodes 1 --shards 2 --replicas 1 --consensus raft --storage memory'
    const hosts = [{ id: 'a', client: `ws://127.0.0.1:${port}/client` }]
    const current = { consensus: 'raft', storage: 'fs', generation: 1, hasServices: false }
    await writeFile(
      join(swapped, 'cluster.json'),
      JSON.stringify({ cluster: 'playground', layout, hosts }),
    )
    await writeFile(
      join(swapped, 'demo.json'),
      JSON.stringify({ layout, ...current, initial: ['a'], added: [] }),
    )
    expect(await runCommand('demo', '--data', swapped, '--port', String(port))).toMatchObject({
      code: 8,
      err: expect.stringContaining(`holds a cluster made with ${layout}`),
    })
    expect(await runCommand('recover', '--data', swapped, '--report')).toMatchObject({
      err: expect.stringContaining(join(swapped, 'swap-1')),
    })
  })

  const hasIpv6 = Object.values(networkInterfaces()).some((all) =>
    all?.some(({ address }) => address === '::1'),
  )
  it.each([['0.0.0.0', '127.0.0.1'], ...(hasIpv6 ? [['::1', '[::1]']] : [])])(
    'bound to %s prints addresses that work',
    { tags: 'soak' },
    async (bind, host) => {
      const demo = await startDemo('--bind', bind as string, '--insecure')
      await demo.until(
        new RegExp(`dashboard +http://${host?.replaceAll(/[[\]]/g, '\\$&')}:${port + 99}`),
      )
      expect(await runCommand('put', 'x', 'y', '--data', data)).toMatchObject({ code: 0 })
      expect((await fetch(`http://${host}:${port + 99}/api/cluster`)).status).toBe(200)
      expect(await demo.stop()).toBe(0)
    },
  )

  it('is not begun over data that another layout has made, nor beside a damaged file', async () => {
    const file = join(data, 'cluster.json')
    const layout = '--nodes 3 --shards 16 --replicas 3 --consensus raft --storage fs'
    const hosts = [{ id: 'a', client: 'ws://127.0.0.1:1/client' }]
    await writeFile(file, JSON.stringify({ cluster: 'playground', layout, hosts }))
    const other = await runCommand('demo', '--data', data, '--port', String(port), '--shards', '4')
    expect(other).toMatchObject({ code: 8, err: expect.stringContaining(layout) as string })
    // The file tells of a cluster; that it does not run is only found out.
    expect(await runCommand('get', 'x', '--data', data, '--timeout', '300')).toMatchObject({
      code: 6,
      err: expect.stringMatching(/UNAVAILABLE.*if the cluster in .* start it again$/m) as string,
    })
    await writeFile(file, '{"cluster": "play')
    for (const args of [['demo', '--port', String(port)], ['get', 'x'], ['members']]) {
      const result = await runCommand(...args, '--data', data)
      expect(result).toMatchObject({
        code: 8,
        err: expect.stringMatching(/cluster\.json is damaged: remove it/) as string,
      })
    }
  })
})
