// The requests that stream a section from or to the host that runs it. Every request is safe to retry.
import { ByteWriter, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { NodeId, ShardId } from '@quorate/core'

/** The state of one shard of a custom store, which a host holds for a backup. */
export interface CapturedShard {
  readonly shard: ShardId
  readonly host: NodeId
  readonly stream: string
  /** The log index of the state's last change. It is absent if the host runs release 0.8.0, which cannot pause. */
  readonly revision?: number | undefined
  /** The version of the store's definition that the state belongs to; absent in an unused shard. */
  readonly version?: number | undefined
  /** Whether the state includes the tables of idempotency keys and per-user byte counts. */
  readonly hasCallers?: boolean | undefined
  /** The size of the state as the quota counts it. */
  readonly bytes?: number | undefined
}

/** The tag of the record that ends a shard in the section of a custom store. */
export const SHARD_END = 2

/** The captures of all shards of a custom store. A store that was never called has no shards. */
export interface Captured {
  readonly hashing: number
  readonly shards: readonly CapturedShard[]
}

/** A step of a backup's cut, for all shards of a custom store. */
export type CutStep =
  | { readonly type: 'prepare' }
  | { readonly type: 'capture'; readonly cut: number; readonly pauseMs: number }
  | { readonly type: 'verify'; readonly cut: number; readonly captured: Captured }
  | { readonly type: 'keep' | 'release'; readonly captured: Captured }

/** The result of a {@link CutStep}. */
export interface CutOutcome {
  readonly captured?: Captured | undefined
  /** Whether the step has met a host of release 0.8.0, which cannot pause. */
  readonly isLoose?: boolean | undefined
  /** Set if a write or a step of a reshard has disturbed the cut. */
  readonly lost?: 'written' | 'moved' | undefined
}

/** A step of a hold, which keeps deleted data for a backup. */
export type HoldStep =
  | { readonly type: 'begin' }
  | { readonly type: 'renew' | 'end'; readonly id: string }

/** A request to one host. */
export type SectionRequest =
  /** Responds with the id of a new stream. */
  | {
      readonly op: 'section-open'
      readonly section: string
      /** `export-at` uploads the record of `positions`, and then reads. Release 0.8.0 refuses both as `MALFORMED`. */
      readonly mode: 'export' | 'positions' | 'export-at' | 'preview' | 'check' | 'import'
      readonly overwrite: boolean
      readonly pageBytes: number
      /** The time limit of the section's own requests. */
      readonly timeoutMs: number
      /** Whose share of the limit it takes; set by the host that the client has asked. */
      readonly user?: string | undefined
      /** See `SectionRestoreOptions.pass`. */
      readonly pass?: number | undefined
      /** The states that an export reads. */
      readonly captured?: Captured | undefined
      /** The hold whose data an export includes. */
      readonly hold?: string | undefined
    }
  /** Transfers page number `step`, from 0. A step without `data` reads a page, or ends an upload. */
  | {
      readonly op: 'section-step'
      readonly stream: string
      readonly step: number
      readonly data?: Uint8Array | undefined
    }
  | { readonly op: 'section-close'; readonly stream: string }
  /** Responds with a {@link CutOutcome}. Release 0.8.0 refuses it as `MALFORMED`. */
  | {
      readonly op: 'section-cut'
      readonly section: string
      readonly step: CutStep
      readonly timeoutMs: number
    }
  /** Responds with the ID of a new hold, or else with nothing. Release 0.8.0 refuses it as `MALFORMED`. */
  | { readonly op: 'section-hold'; readonly section: string; readonly step: HoldStep }

/** The first byte of a response. A section's error travels as `failed`, because routers would retry an error reply. */
export const STATUS = { pending: 0, more: 1, done: 2, failed: 3 } as const

/** Encodes a response. */
export function response(status: number, body: Uint8Array = new Uint8Array(0)): Uint8Array {
  const writer = new ByteWriter(body.length + 1)
  writer.uint8(status)
  writer.raw(body)
  return writer.finish()
}

/** A value as UTF-8 JSON. */
export function toJson(value: unknown): Uint8Array {
  return encodeUtf8(JSON.stringify(value))
}

/** Parses UTF-8 JSON. */
export function fromJson(bytes: Uint8Array): unknown {
  return JSON.parse(decodeUtf8(bytes))
}
