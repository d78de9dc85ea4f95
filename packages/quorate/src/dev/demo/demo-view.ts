// The requests and responses of /api/demo: types only, since the demo and the page share them.

/** The parts that a swap exchanges. */
export interface Parts {
  readonly consensus: string
  readonly storage: string
  /** `hash` or `ranges`. */
  readonly partitioner: string
}

/** A completed swap. */
export interface SwapResult {
  readonly from: Parts
  readonly to: Parts
  /** Whether the hosts or groups were swapped in turn, without an outage. */
  readonly isRolling: boolean
  /** The calls of the sample traffic, if it ran during the swap. */
  readonly calls?: CallCounts | undefined
  /** The directories of the previous hosts. Their parent may also contain the new cluster. */
  readonly oldDirectories: readonly string[]
  readonly newDirectory: string
  readonly backup?: string | undefined
}

/** Completed calls. */
export interface CallCounts {
  readonly total: number
  readonly failed: number
  /** The duration of the slowest read or write of a key. */
  readonly slowestMs: number
  /** The first distinct errors, each with its code. */
  readonly errors: readonly string[]
}

/** The state of a demo. */
export interface DemoView extends Parts {
  /** The number of the current cluster, which grows with every swap that moves the data. */
  readonly generation: number
  /** The number of swaps that have completed since the demo started. */
  readonly swaps: number
  /** The number of shards with the partitioner `hash`. */
  readonly hashShards: number
  readonly hosts: Readonly<Record<string, 'running' | 'paused' | 'stopped'>>
  /** Whether the hosts run topics and blobs. */
  readonly hasServices: boolean
  readonly hasTraffic: boolean
  /** The current step of the action in progress. */
  readonly step?: string | undefined
  readonly lastSwap?: SwapResult | undefined
}

/** What a button asks for. */
export type DemoAction =
  | {
      readonly action: 'kill' | 'restart' | 'pause' | 'resume' | 'drain' | 'undrain'
      readonly host: string
    }
  | { readonly action: 'add' | 'load' | 'enable-services' | 'start-traffic' | 'stop-traffic' }
  | ({ readonly action: 'swap' } & Partial<Parts>)
