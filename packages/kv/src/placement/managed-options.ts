// The options of a managed store: those of the cluster, and those of sorted ranges.
import type { PlacementOptions, RebalanceOptions } from '@quorate/cluster'
import { PLACEMENT_OPTIONS } from '@quorate/cluster/internal'
import type { OptionNames } from '@quorate/core'
import type { RangeOptions } from './ranges/range-planner.ts'

/** Options of the rebalancer, which moves replicas between hosts. */
export interface MoverOptions extends RebalanceOptions {
  /** When ranges are split and merged by themselves; `false`: never. Default: by their size and load. */
  readonly ranges?: RangeOptions | false | undefined
}

/** How a store places its shards itself. */
export interface ManagedOptions extends MoverOptions, PlacementOptions {}

/** The names of {@link ManagedOptions}. */
export const MANAGED: OptionNames<ManagedOptions> = { ...PLACEMENT_OPTIONS, ranges: true }

/** The names of {@link RangeOptions}. */
export const RANGES: OptionNames<RangeOptions> = {
  splitBytes: true,
  splitRequestsPerSecond: true,
  loadSplitsNeedSpareHost: true,
  mergeBytes: true,
  mergeAfterMs: true,
  rowPrefixBytes: true,
}
