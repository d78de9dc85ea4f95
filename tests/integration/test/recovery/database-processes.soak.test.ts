// A store in LevelDB whose processes are killed with SIGKILL while clients write.
import type { ChildProcess } from 'node:child_process'
import { fork } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { ClientDialer } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { connect } from '@quorate/kv'
import { webSocketDialer } from '@quorate/transport-ws'
import { build } from 'esbuild'
import { expect, it, onTestFinished, vi } from 'vitest'
import { sampledCases } from '../simulation/sample.ts'

const hosts = ['a', 'b', 'c']
const patient = { timeoutMs: 200_000 }

class Processes {
  readonly root = mkdtempSync(join(tmpdir(), 'quorate-database-'))
  readonly #algorithm: string
  readonly #children = new Map<string, ChildProcess>()
  readonly #peers: Record<string, number> = {}
  readonly #clients: Record<string, number> = {}

  constructor(algorithm: string) {
    this.#algorithm = algorithm
    onTestFinished(async () => {
      await Promise.all([...this.#children.keys()].map((id) => this.kill(id)))
      rmSync(this.root, { recursive: true })
    })
  }

  async build(): Promise<void> {
    const level = createRequire(import.meta.url).resolve('classic-level')
    await build({
      entryPoints: [fileURLToPath(new URL('database-host.ts', import.meta.url))],
      outfile: join(this.root, 'host.mjs'),
      bundle: true,
      platform: 'node',
      format: 'esm',
      conditions: ['@quorate/source'],
      alias: { 'classic-level': level },
      external: [level],
      banner: {
        js: "const require = (await import('node:module')).createRequire(import.meta.url)",
      },
    })
  }

  async start(id: string, mode = ''): Promise<void> {
    const args = [id, join(this.root, id), this.#algorithm, mode]
    const child = fork(join(this.root, 'host.mjs'), args, { execArgv: [] })
    this.#children.set(id, child)
    const [ports] = await Promise.race([once(child, 'message'), once(child, 'exit')])
    if (ports?.peers === undefined) throw new Error(`host ${id} has ended`)
    this.#peers[id] = ports.peers
    this.#clients[id] = ports.clients
    for (const other of Object.keys(this.#peers)) {
      this.#children.get(other)?.send(this.#peers, () => {})
    }
  }

  /** Resolves with the exit code. */
  async end(id: string, how: (child: ChildProcess) => void): Promise<unknown> {
    const child = this.#children.get(id) as ChildProcess
    // Another program may get its ports.
    delete this.#peers[id]
    delete this.#clients[id]
    this.#children.delete(id)
    how(child)
    return child.exitCode ?? (await once(child, 'exit'))[0]
  }

  kill(id: string): Promise<unknown> {
    return this.end(id, (child) => child.kill('SIGKILL'))
  }

  dialer(): ClientDialer {
    const sockets = webSocketDialer()
    return {
      dial: (id, ...rest) =>
        this.#clients[id] === undefined
          ? Promise.reject(new QuorateError('UNAVAILABLE', `${id} is down`))
          : sockets.dial(`ws://127.0.0.1:${this.#clients[id]}`, ...rest),
    }
  }
}

it.each(sampledCases(['paxos', 'raft']))(
  '%s applies every write once through kills of each host, of all, and the loss of a disk',
  { timeout: 600_000 },
  async (algorithm) => {
    const cluster = new Processes(algorithm)
    await cluster.build()
    await Promise.all(hosts.map((id) => cluster.start(id)))
    const kv = await connect({ addresses: hosts, dialer: cluster.dialer(), ...patient })
    onTestFinished(() => kv.close({ signal: AbortSignal.abort() }))
    const progress = new EventEmitter()
    const stop = new AbortController()
    const written = new Map<string, string>()
    const write = async (client: number): Promise<void> => {
      for (let count = 1; !stop.signal.aborted; count++) {
        expect(await kv.increment(`count ${client}`, 1, patient)).toBe(count)
        const [key, value] = [`key ${client} ${count % 50}`, `${count}`.padEnd(count % 300)]
        await kv.put(key, value, patient)
        written.set(key, value)
        progress.emit(`wrote ${client}`)
      }
    }
    const writing = Promise.all([0, 1, 2, 3].map(write))
    const wroteMore = async (): Promise<void> => {
      for (let count = 0; count < 80; count++) {
        await Promise.race([once(progress, `wrote ${count % 4}`), writing])
      }
    }
    const areEqual = async (): Promise<void> => {
      const shards = await kv.admin.compareReplicas({ restore: false, ...patient })
      const results = shards.flatMap(({ replicas }) => replicas.map(({ result }) => result))
      expect(results).toEqual(Array.from({ length: 6 }, () => 'equal'))
    }
    await wroteMore()
    await cluster.kill('a')
    await wroteMore()
    rmSync(join(cluster.root, 'a'), { recursive: true })
    await cluster.start('a', 'rejoin')
    for (const victims of [['b'], ['c'], hosts]) {
      await wroteMore()
      await Promise.all(victims.map((id) => cluster.kill(id)))
      await Promise.all(victims.map((id) => cluster.start(id)))
    }
    await wroteMore()
    stop.abort()
    await writing
    for (const [key, value] of written) expect((await kv.get(key, patient))?.text()).toBe(value)
    await vi.waitFor(areEqual, { timeout: patient.timeoutMs, interval: 200 })
    await kv.close()
    // A process ends by itself only if nothing is left open.
    const ended = hosts.map((id) => cluster.end(id, (child) => child.disconnect()))
    expect(await Promise.all(ended)).toEqual([0, 0, 0])
  },
)
