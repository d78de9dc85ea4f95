// A store on three simulated hosts whose links have chosen round trips. Disks and CPUs take no time.
import type { ClientDialer, ClientListener, ConsensusFactory, Transport } from '@quorate/core'
import { createKv, serveKv } from '@quorate/kv'
import type { HostedKv, ManagedOptions } from '@quorate/kv'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { simCluster } from '@quorate/sim'
import type { MachineFiles, SimClient, SimCluster } from '@quorate/sim'

const HOSTS = ['a', 'b', 'c']
export const SHARDS = 6

interface Setup {
  readonly algorithm: string
  readonly seed: number
  readonly managed: (host: string) => ManagedOptions
  /** Serves a host's clients; by default with `serveKv`. */
  readonly serve?: (host: {
    kv: HostedKv
    consensus: ConsensusFactory
    listener: ClientListener
    advertise: string
    files: MachineFiles
  }) => Promise<unknown>
}

/** A running simulation. */
export class Regions {
  /** The round trip between two hosts, or between `client` and a host. */
  roundTripMs: (from: string, to: string) => number = () => 0
  #sim!: SimCluster

  /** Runs a scenario in simulated time. */
  static async run<T>(setup: Setup, scenario: (regions: Regions) => Promise<T>): Promise<T> {
    const regions = new Regions()
    const sim = await regions.#start(setup)
    let isOver = false
    const end = (): void => void (isOver = true)
    const result = regions.pass(4_000).then(() => scenario(regions))
    result.then(end, end)
    await sim.run(1_000_000, () => isOver)
    sim.close()
    if (isOver && sim.failure === undefined) return result
    throw new Error(`the run with seed ${setup.seed} did not finish`, { cause: sim.failure?.error })
  }

  pass(ms: number): Promise<void> {
    return new Promise((resolve) => this.#sim.after(ms, resolve))
  }

  /** The duration of a call, after earlier calls have finished their background work. */
  async time(call: () => Promise<unknown>): Promise<number> {
    await this.pass(200)
    const startMs = this.#sim.nowMs
    await call()
    return this.#sim.nowMs - startMs
  }

  /** The options with which a client connects. */
  client(): Pick<SimClient, 'clock' | 'random' | 'dialer'> & { addresses: string[] } {
    const { clock, random, dialer } = this.#sim.client('client')
    const dial: ClientDialer['dial'] = (host, handlers, options) => {
      let lastMs = 0
      const onFrame = (frame: Uint8Array): void => {
        const copy = frame.slice()
        // A connection keeps its order when its round trip shrinks.
        lastMs = Math.max(lastMs, clock.now() + this.roundTripMs('client', host))
        clock.setTimer(lastMs - clock.now(), () => handlers.onFrame(copy))
      }
      return dialer.dial(host, { onFrame, onClose: (why) => handlers.onClose(why) }, options)
    }
    return { addresses: HOSTS, clock, random, dialer: { dial } }
  }

  async #start({ algorithm, seed, managed, serve }: Setup): Promise<SimCluster> {
    this.#sim = await simCluster({
      seed,
      hosts: HOSTS,
      rightDates: true,
      network: { delayMinMs: 0.001, delayMeanMs: 0 },
      disk: { writeMinMs: 0.001, writeMeanMs: 0 },
      promises: algorithm === 'paxos' ? { leaderPerEpoch: false, epochsAgree: false } : {},
      wrapTransport: (transport) => this.#delayed(transport),
      async program(host, { listener }, files) {
        const consensus = algorithm === 'paxos' ? paxos() : raft()
        const partitioner = hashRing({ members: HOSTS, shards: SHARDS, replicas: 3 })
        const kv = await createKv({ host, consensus, partitioner, managed: managed(host.id) })
        const served = { kv, listener, advertise: host.id }
        await (serve?.({ ...served, consensus, files }) ?? serveKv(served))
      },
    })
    for (const id of HOSTS) this.#sim.start(id)
    return this.#sim
  }

  #delayed(transport: Transport): Transport {
    const start = transport.start.bind(transport)
    const send = transport.send.bind(transport)
    let from = ''
    transport.start = (context, handlers) => {
      from = context.host
      return start(context, handlers)
    }
    transport.send = (to, frame, lane) => {
      const copy = frame.slice()
      this.#sim.after(this.roundTripMs(from, to) / 2, () => void send(to, copy, lane))
      return 'queued'
    }
    return transport
  }
}
