// Reads of the shard map from its leader. A large map does not cross a slow line within a short attempt, so the leader
// answers with a tag instead, and a host reads the whole map only where it does not have the one of that tag.
import { crc32c, decodeUtf8 } from '@quorate/core'
import type { CallOptions } from '@quorate/core'
import type { AdminCallOptions } from '../routing/router.ts'
import { encodeAnswerJson } from './admin.ts'
import type { AdminRequest } from './admin.ts'
import { decodeShardMap } from './shard-map-machine.ts'
import type { ShardMap } from './shard-map.ts'

/** So many bytes take a fifth of a second on a line of 4 Mbit/s; a host may make several reads at a time. */
const BRIEF_BYTES_MAX = 100_000
/** One attempt, in which 6 MB cross that line. */
const WHOLE_READ: AdminCallOptions = { timeoutMs: 12_000, isLong: true }
/** The first byte of a tag, which is a string of JSON; a map is an object. */
const QUOTE = 0x22

type AskLeader = (request: AdminRequest, options: AdminCallOptions) => Promise<Uint8Array>

/** The answer to a brief read: the bytes of a small map, or the tag of a large one. */
export function briefAnswer({ version }: ShardMap, bytes: Uint8Array): Uint8Array {
  return bytes.length > BRIEF_BYTES_MAX ? encodeAnswerJson(tagOf(version, bytes)) : bytes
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
  async read(options: CallOptions): Promise<ShardMap> {
    const answer = await this.#askLeader({ op: 'placement', isBrief: true }, options)
    if (answer[0] !== QUOTE) return decodeShardMap(answer)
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

/** With a checksum, since versions are used again after the recovery from a lost majority. */
function tagOf(version: number, bytes: Uint8Array): string {
  return `${version}-${crc32c(bytes)}`
}
