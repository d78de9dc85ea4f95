// The options of a managed store: those of the cluster, and those of sorted ranges.
import type { PlacementOptions, RebalanceOptions } from '@quorate/cluster'
import { PLACEMENT_OPTIONS } from '@quorate/cluster/internal'
import type { OptionNames } from '@quorate/core/internal'
import type { RangeOptions } from './ranges/range-planner.ts'

/** Options of the rebalancer, which moves replicas between hosts. */
export interface MoverOptions extends RebalanceOptions {
  /**
   * Thresholds for automatic splits and merges of sorted ranges; `false` disables both.
   *
   * @defaultValue ranges split and merge by size and load
   */
  readonly ranges?: RangeOptions | false | undefined
}

/** Options of automatic shard placement, for the option `managed` of `createKv`. */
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
