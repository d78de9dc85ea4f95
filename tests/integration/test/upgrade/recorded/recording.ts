// Unpacks what a release has stored, and starts today's hosts on it: on free ports, and at the date of the recording.
import { execFile, spawnSync } from 'node:child_process'
import { createReadStream, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { silentLogger, systemClock } from '@quorate/core'
import type { Clock, ConsensusFactory, Logger } from '@quorate/core'
import { raft } from '@quorate/raft'
import { createHost, replicate } from '@quorate/runtime'
import type { Host, HostOptions } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import type { Owned } from '@quorate/test-support/system/temporary-directory'
import { PATIENT } from '@quorate/test-support/time/patience'
import { webSockets } from '@quorate/transport-ws'
import { connectStore, openStore } from 'quorate'
import type { StoreOptions } from 'quorate'
import { expect } from 'vitest'
import { freePorts, runCommand } from '../../support/processes.ts'

export const IDS = ['a', 'b', 'c'] as const
export const HOUR_MS = 3_600_000
export const DAY_MS = 24 * HOUR_MS
/** Releases 0.5.0 to 0.7.0 wrote at noon of this day, and all earlier releases before it ended. */
const NEW_YEAR_MS = Date.UTC(2027, 0, 1, 12)

function findXz(): boolean {
  if (spawnSync('xz', ['--version']).status === 0) return true
  if (process.env['QUORATE_REQUIRE_TOOLS'] === '1') throw new Error('xz is not installed')
  console.log('skipped: the recorded data needs xz')
  return false
}

/** Whether the archives can be unpacked. */
export const hasXz: boolean = findXz()

export const times = <T>(count: number, each: (n: number) => T): Promise<Awaited<T>[]> =>
  Promise.all(Array.from({ length: count }, (_, n) => each(n)))
/** The recorded value number `n`. Releases up to 0.3.0 wrote 40 lengths. */
export const valueOf = (n: number, lengths = 4): string => `Wert ${n} 值 `.repeat(1 + (n % lengths))
export const closeAll = (all: readonly { close(): unknown }[]): Promise<unknown> =>
  Promise.all(all.map(async (each) => each.close()))
export const allReady = (all: readonly Pick<RunningStore, 'ready'>[]): Promise<unknown> =>
  Promise.all(all.map((each) => each.ready(PATIENT)))

export type RunningStore = Awaited<ReturnType<typeof openStore>>
type Three<T> = [T, T, T]

/** The unpacked data of one test. Its hosts are closed when the test ends. */
export class Recording {
  readonly #directory = temporaryDirectory()
  readonly #startedAtMs = performance.now()
  readonly #ports = new Map<string, number>()
  readonly #writtenAtMs: number
  #root = ''
  #count = 0

  private constructor(writtenAtMs: number) {
    this.#writtenAtMs = writtenAtMs
  }

  /**
   * @param name - an archive in `testdata`
   * @param paths - what the test needs of it; by default, everything
   */
  static async unpack(
    name: string,
    paths: readonly string[] = [],
    writtenAtMs = NEW_YEAR_MS,
  ): Promise<Recording> {
    const recording = new Recording(writtenAtMs)
    const root = (recording.#root = recording.#directory.path)
    const archive = join(import.meta.dirname, 'testdata', `${name}.tar.xz`)
    const options = ['--strip-components=1', '--no-same-owner', '-C', root]
    const members = paths.map((path) => `stored/${path}`)
    await promisify(execFile)('tar', ['-xJf', archive, ...options, ...members])
    const ports = await freePorts(4)
    for (const [at, id] of [...IDS, 'd'].entries()) recording.#ports.set(id, ports[at]!)
    return recording
  }

  /** A recorded file or directory. A host would take a missing directory for a lost disk, and copy its data from the others. */
  path(...parts: string[]): string {
    const path = join(this.#root, ...parts)
    if (!existsSync(path)) throw new Error(`${join(...parts)} was not recorded`)
    return path
  }

  /** A path that does not exist yet. */
  newPath(): string {
    return join(this.#root, `new-${++this.#count}`)
  }

  /** What the hosts returned while the data was written, such as versions and cursors. */
  notes(name: string): unknown {
    return JSON.parse(readFileSync(this.path(`${name}.json`), 'utf8'))
  }

  own<T extends Owned>(host: T): T {
    return this.#directory.own(host)
  }

  /** The date some time after the recording. TTLs, timers and idempotency keys then behave alike on any day. */
  wallNow(laterMs = HOUR_MS): number {
    return this.#writtenAtMs + laterMs + Math.floor(performance.now() - this.#startedAtMs)
  }

  hostOptions(laterMs?: number): { clock: Clock; logger: Logger } {
    const clock = { ...systemClock(), wallNow: () => this.wallNow(laterMs) }
    return { clock, logger: silentLogger }
  }

  address(id: string): string {
    return `ws://127.0.0.1:${this.#ports.get(id)}`
  }

  peers(ids: readonly string[] = IDS): Record<string, string> {
    return Object.fromEntries(ids.map((id) => [id, this.address(id)]))
  }

  /** Starts a host for groups or a composed store. It dials today's port of any peer whose address it has stored. */
  async host(
    id: string,
    directory: string,
    peers: readonly string[] = IDS,
    options: Partial<HostOptions> = {},
  ): Promise<Host> {
    const transport = webSockets({ listen: this.#ports.get(id)!, peers: this.peers(peers) })
    const setPeer = transport.setPeer.bind(transport)
    transport.setPeer = (peer, address) => setPeer(peer, address && this.address(peer))
    const storage = fsStorage(directory)
    return this.own(await createHost({ id, storage, transport, ...this.hostOptions(), ...options }))
  }

  async open(options: StoreOptions): Promise<RunningStore> {
    const host = { ...this.hostOptions(), ...options.host }
    return this.own(await openStore({ ...options, host }))
  }

  /** Opens the hosts a, b and c of a directory. */
  async openThree(
    data: string,
    optionsOf: (id: string, at: number) => StoreOptions,
  ): Promise<Three<RunningStore>> {
    const stores = IDS.map((id, at) => {
      this.path(data, id)
      return this.open({ data: this.path(data), id, peers: this.peers(), ...optionsOf(id, at) })
    })
    return (await Promise.all(stores)) as Three<RunningStore>
  }

  /** Opens a new store, and restores a recorded backup into it. */
  async restore(backup: string, options: StoreOptions): Promise<RunningStore> {
    const store = await this.open({ data: this.newPath(), ...options })
    await store.kv.restore(() => createReadStream(this.path(backup)), PATIENT)
    return store
  }

  /** A port on which each token is the name of a user, who may store 50 kB in a shard. */
  endUsers(stores: readonly string[]): NonNullable<StoreOptions['endUsers']> {
    const authenticate = (user: string) => ({ user, expiresAt: this.wallNow(4 * DAY_MS) })
    return { port: 0, stores: [...stores], authenticate, limits: { bytesPerShardMax: 50_000 } }
  }
}

/** The recorded `replicate` groups count. */
export function counterOn(
  host: Host,
  voters?: readonly string[],
  consensus: ConsensusFactory = raft(),
  group = 'counter',
) {
  const commands = { add: (state: { count: number }, by: number) => (state.count += by) }
  return replicate(host, { group, consensus, voters, initial: { count: 0 }, commands })
}

export const countOf = (group: Awaited<ReturnType<typeof counterOn>>): Promise<number> =>
  group.read((state) => state.count, PATIENT)

/** Runs the command against a host, and resolves with its output. */
export async function quorate(store: RunningStore, ...args: string[]): Promise<string> {
  const connect = ['--connect', store.clientAddress!, '--timeout', `${PATIENT.timeoutMs}`]
  const { code, out, err } = await runCommand(...args, ...connect)
  if (code !== 0) throw new Error(err)
  return out
}

/** Calls a command of a record as an end user. */
export async function callAs(
  store: RunningStore,
  user: string,
  [name, key]: readonly [store: string, key: string],
  command: 'append' | 'pop',
  ...args: number[]
): Promise<void> {
  const options = { token: async () => user, ...PATIENT }
  await using client = await connectStore(name, store.endUsersAddress!, options)
  const record = client.key(key, PATIENT) as unknown as Record<
    typeof command,
    (...args: number[]) => Promise<void>
  >
  await record[command](...args)
}

/** Only the stored charge of `user-N` leaves too little for a second text, which another user may add. */
export async function expectChargedUser(store: RunningStore, round: number): Promise<void> {
  const record = ['accounts', `texts/${round}`] as const
  await expect(callAs(store, `user-${round}`, record, 'append', 30_000)).rejects.toMatchObject({
    code: 'LIMIT_EXCEEDED',
  })
  await callAs(store, `other-${round}`, record, 'append', 30_000)
}
