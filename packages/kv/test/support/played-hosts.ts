// Hosts that a test plays for a client, on a clock that it moves.
import { StreamServer, fingerprint } from '@quorate/cluster/internal'
import type { ServerStream, StreamHandler, StreamSender } from '@quorate/cluster/internal'
import { ByteWriter, createRandom } from '@quorate/core'
import type { ClientDialer, SendOutcome } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { pass } from '@quorate/test-support/time/outcome'
import {
  FOLLOWS_RESHARDS,
  FrameWriter,
  eachRecord,
  readRequestRecord,
} from '../../src/client/frames.ts'
import type { RequestRecord, Welcome } from '../../src/client/frames.ts'
import { connect } from '../../src/index.ts'
import type { ConnectOptions, KvClient } from '../../src/index.ts'
import type { ClusterMap } from '../../src/routing/routes.ts'
import type { KvReply } from '../../src/protocol/wire.ts'
import { clientRecords, writeHostRecord } from '../../src/watch/records.ts'

/** One shard on a and b; the address of a host is its name. */
export const mapOf = (leader: string, known = ['a', 'b'], version = 1): ClusterMap => ({
  version,
  shards: [{ epoch: 1, leader, members: ['a', 'b'] }],
  addresses: new Map(known.map((host) => [host, host])),
})

/** A request that a host has got. */
export type Request = RequestRecord & { readonly at: string; reply(reply: KvReply): void }

/** A watch stream that tells every subscription to fetch its page, which the test then sees as a poll. */
function announcingLargePages(stream: ServerStream): StreamHandler {
  const unsent = new ByteWriter()
  return {
    onMessage(message) {
      for (const record of clientRecords(message)) {
        if (record.type !== 'subscribe') continue
        const { shard, id, after: revision } = record
        writeHostRecord(unsent, { type: 'fetch', shard, id, revision })
        stream.notify()
      }
    },
    pull() {
      const message = unsent.view().slice()
      unsent.reset()
      return message
    },
    onClose() {},
  }
}

/** The network of one client, and the hosts on it. */
export class Hosts implements ClientDialer {
  readonly clock = new ManualClock()
  readonly dials: { readonly address: string; readonly atMs: number }[] = []
  readonly requests: Request[] = []
  /** Ends the open connection to an address. */
  readonly open = new Map<string, () => void>()
  /** What an address does with a client; by default it welcomes it. */
  readonly does: Record<string, Partial<Welcome> | Error | 'nothing' | undefined> = {}
  map = mapOf('a')
  outcome: SendOutcome = 'queued'
  frames = 0
  readonly #streams = new StreamServer<StreamSender>({
    clock: this.clock,
    random: createRandom(2),
    mapVersion: () => this.map.version,
    accept: announcingLargePages,
  })

  readonly dial: ClientDialer['dial'] = async (address, handlers) => {
    this.dials.push({ address, atMs: this.clock.time })
    const does = this.does[address]
    if (does instanceof Error) throw does
    const send = (write: (writer: FrameWriter) => void): void => {
      const writer = new FrameWriter()
      write(writer)
      handlers.onFrame(writer.take())
    }
    const close = (): void => {
      if (this.open.delete(address)) handlers.onClose('gone')
    }
    this.open.set(address, close)
    let isGreeted = false
    const take = (record: Uint8Array): void => {
      if (isGreeted) {
        const read = readRequestRecord(record)
        const reply = (answer: KvReply): void => send((writer) => writer.reply(read.id, answer))
        if (read.id === FOLLOWS_RESHARDS) return
        if (read.request.kind === 'stream')
          this.#streams.handle(read.request.payload, { connection: address, owner: '' }, reply)
        else this.requests.push({ ...read, at: address, reply })
      } else if (does !== 'nothing') send((writer) => writer.welcome(this.#welcome(address, does)))
      isGreeted = true
    }
    return {
      close,
      send: (frame) => {
        this.frames++
        if (this.outcome === 'queued') eachRecord(frame, take)
        return this.outcome
      },
    }
  }

  #welcome(host: string, own: Partial<Welcome> | undefined): Welcome {
    const usual = { cluster: 'c', commandBytesMax: 1_047_552, inFlightMax: 9, map: this.map }
    return { host, fingerprint: fingerprint({ shards: 1, shardOf: () => 0 }), ...usual, ...own }
  }

  connect(options: Partial<ConnectOptions> = {}): Promise<KvClient> {
    const { clock } = this
    return connect({ addresses: ['a'], dialer: this, clock, random: createRandom(1), ...options })
  }

  /** Takes the one request that has been sent after some time. */
  async next(afterMs = 0): Promise<Request> {
    await pass(this.clock, afterMs)
    if (this.requests.length !== 1) throw new Error(`${this.requests.length} requests were sent`)
    return this.requests.pop() as Request
  }
}
