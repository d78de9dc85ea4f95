// Runs a scenario against every assembly, so that a protection cannot exist in only some of them.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@quorate/core'
import type { CallOptions, Logger, NodeId } from '@quorate/core'
import { freePort } from '@quorate/test-support/system/free-port'
import { eventually } from '@quorate/test-support/time/eventually'
import { describe, test } from 'vitest'
import type { ExpectStatic } from 'vitest'
import { ASSEMBLIES, startHost } from './start-host.ts'
import type { Assembly, HostPlan, Settings, StartedHost } from './start-host.ts'

/** For calls that must succeed. Only a test that hangs reaches this timeout. */
export const PATIENCE: CallOptions = { timeoutMs: 120_000 }

/** A started host, with what it was started with and what it has logged. */
export interface Member extends StartedHost {
  readonly id: NodeId
  readonly plan: HostPlan
  readonly address: string
  /** Its warnings and errors, each as the message and its fields. */
  readonly log: readonly string[]
}

/** How a host is started. A restart uses the options of the machine's last start, unless they are given again. */
export interface StartOptions {
  /** The initial members. */
  readonly members?: readonly NodeId[]
  /** The hosts whose addresses it is given. Default: the initial members. */
  readonly peers?: readonly NodeId[]
  /** The option `bootstrap`. */
  readonly bootstrap?: boolean
  /** The member through which it joins. */
  readonly via?: Member
  /** Names its ports and its directory. Default: its ID. */
  readonly machine?: string
}

/** The hosts of one scenario. */
export class Deployment {
  readonly assembly: Assembly
  /** For hosts that start from now on. */
  settings: Settings = {}
  readonly #root: string
  readonly #ports = new Map<string, Promise<number>>()
  readonly #options = new Map<string, StartOptions>()
  readonly #running = new Set<StartedHost>()

  constructor(assembly: Assembly, root: string) {
    this.assembly = assembly
    this.#root = root
  }

  /** Starts a host, or restarts it with unchanged options. */
  async start(id: NodeId, given: StartOptions = {}): Promise<Member> {
    const { machine = id } = given
    const options = { ...this.#options.get(machine), ...given }
    this.#options.set(machine, options)
    const { members = [id], peers = members, via, bootstrap = true } = options
    const addressOf = async (name: string): Promise<string> =>
      `ws://127.0.0.1:${await this.#port(name)}`
    const address = await addressOf(machine)
    const others = await Promise.all(peers.map(async (peer) => [peer, await addressOf(peer)]))
    const log: string[] = []
    const plan: HostPlan = {
      id,
      data: join(this.#root, machine),
      peerPort: await this.#port(machine),
      clientPort: await this.#port(`${machine} clients`),
      members,
      bootstrap,
      peers: { ...(Object.fromEntries(others) as Record<NodeId, string>), [id]: address },
      join: via?.store?.clientAddress,
      logger: recording(log),
      settings: this.settings,
    }
    const started = await startHost[this.assembly](plan)
    this.#running.add(started)
    const close = (): Promise<void> => (this.#running.delete(started), started.close())
    return { ...started, id, plan, address, log, close }
  }

  /** Starts the initial members of a new store, and waits until it is in service and may grow. */
  async bootstrap<const Ids extends readonly NodeId[]>(
    ...members: Ids
  ): Promise<{ [At in keyof Ids]: Member }> {
    const started = await Promise.all(members.map((id) => this.start(id, { members })))
    await started[0]?.set('first', PATIENCE)
    await caughtUp(...started)
    if (members.length >= 3) return started as { [At in keyof Ids]: Member }
    await Promise.all(started.map((member) => member.close()))
    const again = await Promise.all(members.map((id) => this.start(id, { bootstrap: false })))
    await caughtUp(...again)
    return again as { [At in keyof Ids]: Member }
  }

  /** Starts a new host and adds it through a member. */
  async add(id: NodeId, via: Member): Promise<Member> {
    const { members } = via.plan
    const peers = [...new Set([via.id, ...via.host.reachablePeers()])]
    const member = await this.start(id, { members, peers, via })
    if (member.store === undefined) await via.add(id, member.address, PATIENCE)
    return member
  }

  /** Deletes the disk of a stopped machine. */
  wipe(machine: string): Promise<void> {
    return rm(join(this.#root, machine), { recursive: true })
  }

  async close(): Promise<void> {
    await Promise.allSettled([...this.#running].map((started) => started.close()))
    // After an aborted close, a storage may still write.
    await rm(this.#root, { recursive: true, force: true, maxRetries: 10 })
  }

  #port(name: string): Promise<number> {
    if (!this.#ports.has(name)) this.#ports.set(name, nextPort())
    return this.#ports.get(name) as Promise<number>
  }
}

/** Waits until the hosts have all of their data in service. */
export async function caughtUp(...members: readonly Member[]): Promise<void> {
  for (const { cluster, host } of members) {
    if (cluster === undefined) await host.ready(PATIENCE)
    else await eventually(() => cluster.hasCaughtUp(), Boolean, 50)
  }
}

/** Waits until every group has these hosts as its only voters, and they have caught up. */
export async function replicatedOn(...members: readonly Member[]): Promise<void> {
  const voters = members.map(({ id }) => id).sort()
  const isReplicated = ({ host }: Member): boolean =>
    host.replicas().every((replica) => {
      const { membership, isJoining } = replica.consensus()
      const isChanging = membership.outgoing.length > 0 || isJoining === true
      return !isChanging && membership.voters.toSorted().join() === voters.join()
    })
  await eventually(() => members.every(isReplicated), Boolean, 50)
  await caughtUp(...members)
}

/**
 * Defines a row of the table, which runs against all assemblies at once.
 *
 * @param exempt - why the row does not apply, by assembly
 */
export function scenario(
  name: string,
  exempt: Readonly<Partial<Record<Assembly, string>>>,
  check: (deployment: Deployment, expect: ExpectStatic) => Promise<void>,
): void {
  describe(`${name}`, () => {
    const assemblies = ASSEMBLIES.filter((each) => exempt[each] === undefined)
    test.concurrent.for(assemblies)('%s', async (assembly, { expect }) => {
      const root = await mkdtemp(join(tmpdir(), 'quorate-assembly-'))
      const deployment = new Deployment(assembly, root)
      try {
        await check(deployment, expect)
      } finally {
        await deployment.close()
      }
    })
  })
}

let lastPort = Promise.resolve(0)

/** One at a time, because a port that is being probed looks taken. */
function nextPort(): Promise<number> {
  return (lastPort = lastPort.then(() => freePort()))
}

function recording(log: string[]): Logger {
  const record = (fields: object, message: string): void => {
    const text = (_: string, value: unknown): unknown =>
      value instanceof Error ? value.message : value
    log.push(`${message} ${JSON.stringify(fields, text)}`)
  }
  return { ...silentLogger, warn: record, error: record }
}
