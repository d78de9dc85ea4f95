// Reads the shard map from its leader. A large map cannot cross a slow link within a short attempt,
// so the leader responds with a tag that identifies it. A host reads the whole map only if it does
// not have the map with that tag.
import { QuorateError, abortError, crc32c, decodeUtf8, isQuorateError } from '@quorate/core'
import type { CallOptions, Clock } from '@quorate/core'
import { within } from '@quorate/runtime/internal'
import { decodeShardMap } from '../map/map-machine.ts'
import type { MapMachine } from '../map/map-machine.ts'
import { memoized } from '../memoized.ts'
import { encodeAnswerJson } from '../protocol/admin.ts'
import type { KnownSets, PlacementRequest } from '../protocol/admin.ts'
import type { PlacedSet, ShardMap } from '../protocol/shard-map.ts'
import { DEFAULT_TIMEOUT_MS } from '../rpc/routed-call.ts'
import type { AdminCallOptions } from '../rpc/call-spec.ts'
import { LONG_ANSWER_MS } from '../rpc/slow-line.ts'
import { addedSets, knownSets } from './known-sets.ts'

/** This takes 200 ms on a link of 4 Mbit/s, and a host may make several reads at a time. */
const BRIEF_BYTES_MAX = 100_000
/** One attempt. */
const WHOLE_READ: AdminCallOptions = { timeoutMs: LONG_ANSWER_MS, isLong: true }
/** The first byte of a tag, which is a string of JSON; a map is an object. */
const QUOTE = 0x22

/** Sends a request to the leader of the map. */
export type AskLeader = (
  request: PlacementRequest,
  options: AdminCallOptions,
) => Promise<Uint8Array>

const sizeWithoutSets = memoized((map: ShardMap) => encodeAnswerJson({ ...map, sets: [] }).length)

/** The answer to a brief read: the map without the known sets, a small map, or the tag of a large one. */
export function briefAnswer(machine: MapMachine, known: KnownSets | undefined): Uint8Array {
  const { placement } = machine
  const added = known && placement.sets && addedSets(placement.sets, known)
  if (added && sizeWithoutSets(placement) <= BRIEF_BYTES_MAX) {
    const partial = encodeAnswerJson({ ...placement, sets: undefined, added })
    if (partial.length <= BRIEF_BYTES_MAX) return partial
  }
  const bytes = machine.query(new Uint8Array(0))
  return bytes.length > BRIEF_BYTES_MAX ? encodeAnswerJson(tagOf(placement.version, bytes)) : bytes
}

/** Reads the map from a quorum. */
export class MapReader {
  readonly #askLeader: AskLeader
  /** The last large map. */
  #last: { readonly tag: string; readonly map: ShardMap } | undefined
  #reading: Promise<ShardMap> | undefined

  constructor(askLeader: AskLeader) {
    this.#askLeader = askLeader
  }

  /** The map of a quorum at some time during the call. The transfer of a large map has a time limit of its own. */
  async read(options: CallOptions, sets: readonly PlacedSet[] = []): Promise<ShardMap> {
    const known = sets.length > 0 ? knownSets(sets) : undefined
    const answer = await this.#askLeader({ op: 'placement', isBrief: true, known }, options)
    if (answer[0] === QUOTE) return this.#tagged(answer)
    const { added, ...map }: ShardMap & { added?: readonly PlacedSet[] } = decodeShardMap(answer)
    return added === undefined
      ? map
      : { ...map, sets: added.length === 0 ? sets : [...sets, ...added] }
  }

  /**
   * Like `read`, but returns a copy, within the time limit of the call. The transfer of a large map
   * continues after that limit, so that a later call finds it.
   *
   * @param ask - sends a request with the caller's permissions
   */
  async readFor(ask: AskLeader, options: CallOptions, clock: Clock): Promise<ShardMap> {
    const { signal, timeoutMs = DEFAULT_TIMEOUT_MS } = options
    const untilMs = clock.now() + timeoutMs
    const answer = await ask({ op: 'placement', isBrief: true }, options)
    if (answer[0] !== QUOTE) return decodeShardMap(answer)
    const leftMs = (): number => Math.max(0, untilMs - clock.now())
    let map: ShardMap | undefined
    try {
      const read = this.#tagged(answer).then((result) => (map = result))
      await within(clock, read, leftMs(), { signal })
    } catch (error) {
      if (!isQuorateError(error, 'TIMEOUT')) throw error
      // The caller has more time than the transfer had.
      return decodeShardMap(await ask({ op: 'placement' }, { signal, timeoutMs: leftMs() }))
    }
    if (map !== undefined) return decodeShardMap(encodeAnswerJson(map))
    if (signal?.aborted === true) throw abortError(signal, 'placement')
    const message = `placement was not done within ${timeoutMs} ms: the shard map is still on its way`
    throw new QuorateError('TIMEOUT', message)
  }

  /** The map of the tag in an answer, or a later one. */
  async #tagged(answer: Uint8Array): Promise<ShardMap> {
    const tag = JSON.parse(decodeUtf8(answer)) as string
    // A read that began before this call may bring an older map.
    if (this.#last?.tag !== tag) await this.#reading
    if (this.#last?.tag === tag) return this.#last.map
    this.#reading ??= this.#readWhole().finally(() => {
      this.#reading = undefined
    })
    return this.#reading
  }

  async #readWhole(): Promise<ShardMap> {
    const bytes = await this.#askLeader({ op: 'placement' }, WHOLE_READ)
    const map = decodeShardMap(bytes)
    this.#last = { tag: tagOf(map.version, bytes), map }
    return map
  }
}

/** Every host asks for the tag at every interval. */
const checksumOf = memoized((bytes: Uint8Array) => crc32c(bytes))

/** With a checksum, since versions are used again after the recovery from a lost majority. */
function tagOf(version: number, bytes: Uint8Array): string {
  return `${version}-${checksumOf(bytes)}`
}
