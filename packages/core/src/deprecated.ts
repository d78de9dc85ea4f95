// Internals that releases up to 0.4.0 exported publicly. They stay exported and compatible for existing programs.
export {
  /** @deprecated Internal to Quorate's packages. */
  ActiveCalls,
  /** @deprecated Internal to Quorate's packages. */
  activeCalls,
  /** @deprecated Internal to Quorate's packages. */
  BytePool,
  /** @deprecated Internal to Quorate's packages. */
  CallTable,
  /** @deprecated Internal to Quorate's packages. */
  FairQueue,
  /** @deprecated Internal to Quorate's packages. */
  memoryLimits,
  /** @deprecated Internal to Quorate's packages. */
  spareBytes,
  /** @deprecated Internal to Quorate's packages. */
  rejectUnknownOptions,
  /** @deprecated Internal to Quorate's packages. */
  rejectMisspeltOptions,
  /** @deprecated Internal to Quorate's packages. */
  rejectStringForList,
  /** @deprecated Internal to Quorate's packages. */
  checkOptionNames,
  /** @deprecated Internal to Quorate's packages. */
  checkTimeout,
  /** @deprecated Internal to Quorate's packages. */
  checkSignal,
  /** @deprecated Internal to Quorate's packages. */
  isInteger,
  /** @deprecated Internal to Quorate's packages. */
  checkInteger,
  /** @deprecated Internal to Quorate's packages. */
  requirePart,
  /** @deprecated Internal to Quorate's packages. */
  nearestName,
  /** @deprecated Internal to Quorate's packages. */
  responseBudget,
  /** @deprecated Internal to Quorate's packages. */
  responseBudgetError,
  /** @deprecated Internal to Quorate's packages. */
  chargeResponse,
  /** @deprecated Internal to Quorate's packages. */
  sharedState,
  /** @deprecated Internal to Quorate's packages. */
  backoffMs,
  /** @deprecated Internal to Quorate's packages. */
  sleep,
  /** @deprecated Internal to Quorate's packages. */
  finishesWithin,
  /** @deprecated Internal to Quorate's packages. */
  volumeSpace,
} from './internal.ts'
export type {
  /** @deprecated Internal to Quorate's packages. */
  NumberedCall,
  /** @deprecated Internal to Quorate's packages. */
  MemoryLimits,
  /** @deprecated Internal to Quorate's packages. */
  NodeProcess,
  /** @deprecated Internal to Quorate's packages. */
  SpellingHints,
  /** @deprecated Internal to Quorate's packages. */
  OptionNames,
  /** @deprecated Internal to Quorate's packages. */
  BlockCounts,
} from './internal.ts'
