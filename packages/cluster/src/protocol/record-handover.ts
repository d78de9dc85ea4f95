// The requests with which the leader of the shard map moves records between the shards of a custom store.
import type { NodeId } from '@quorate/core'
import type { FeedSelection, HandoverEntry } from '@quorate/runtime/internal'
import type { Reshard } from './reshard.ts'

/** The first byte of these requests. */
export const HANDOVER_TAG = 41

/** A new shard passes through these stages in order, and an initial shard from `serving` on. */
export type ShardStage = 'filling' | 'serving' | 'sealed' | 'cleared'

export type HandoverRequest =
  /** Responds with the current {@link ShardStage}. */
  | { readonly op: 'stage' }
  /** Responds with whether the entry has taken effect. `data` is the text of an `install`. */
  | {
      readonly op: 'propose'
      readonly entry: HandoverEntry
      readonly data?: Uint8Array | undefined
    }
  /** Begins a feed on the responding replica, and responds with a {@link FeedPosition}. */
  | ({ readonly op: 'follow'; readonly selection?: FeedSelection | undefined } & Pick<
      Reshard,
      'hash' | 'to'
    >)
  /** Responds with a {@link RecordPage}. The last page can be requested again. */
  | ({ readonly op: 'read'; readonly isAfterSeal: boolean } & FeedPosition)

export interface FeedPosition {
  readonly host: NodeId
  readonly feed: string
  /** The number of pages before this one. */
  readonly page: number
  /** Confirms the `selection` of the request. Release 0.8.0 copies everything without it. */
  readonly isSelective?: true | undefined
}

export interface RecordPage {
  readonly op: 'page'
  /** Whether some records have not been read once. */
  readonly isScanning: boolean
  /** The number of changed records and rows that later pages will have. */
  readonly backlog: number
  /** Set if the shard is sealed, and this is its last page. */
  readonly last?: Pick<HandoverEntry & { readonly type: 'own' }, 'declared'> | undefined
  /** The text of `RecordFeed`. */
  readonly data: Uint8Array
}
