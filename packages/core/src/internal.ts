// What other Quorate packages build on. It is not a public API, and may change in any release.
export { ActiveCalls, activeCalls } from './active-calls.ts'
export { requiresCertificates } from './client-certificates.ts'
export { addHostedStore, hostedStores } from './hosted-stores.ts'
export { isoTime } from './clock.ts'
export { captureContext } from './async-context.ts'
export type { InContext } from './async-context.ts'
export { isLoopback, shownAddress, warnOfWildcard, wildcardWarning } from './addresses.ts'
export {
  agreesGone,
  BACK_STAMP,
  dropReport,
  forgetLeader,
  GONE_STAMP,
  hasReported,
  isProvisional,
  noFailover,
  noteElected,
  noteLeaderAlive,
  noteLeaderGone,
  noteReport,
  noteRound,
  scheduleEarlyCampaign,
} from './algorithm/gone-leader.ts'
export type { Failover } from './algorithm/gone-leader.ts'
export {
  echoedStamp,
  echoOf,
  mayUseLease,
  noLeaseDemand,
  reviewDemand,
  wantLease,
} from './algorithm/lease-demand.ts'
export type { LeaseDemand } from './algorithm/lease-demand.ts'
export { BytePool } from './byte-pool.ts'
export { CallTable } from './call-table.ts'
export type { NumberedCall } from './call-table.ts'
export { FairQueue } from './fair-queue.ts'
export { memoryLimits, spareBytes } from './memory-limits.ts'
export type { MemoryLimits, NodeProcess } from './memory-limits.ts'
export { inMicrotask } from './microtask.ts'
export {
  rejectUnknownOptions,
  rejectMisspeltOptions,
  rejectStringForList,
  checkOptionNames,
  checkTimeout,
  checkSignal,
  isInteger,
  checkInteger,
  requirePart,
  nearestName,
} from './options.ts'
export type { SpellingHints, OptionNames } from './options.ts'
export { LARGE_REQUEST_BYTES, requestBudget } from './request-budget.ts'
export type { RequestTurn, RequestBudget } from './request-budget.ts'
export { responseBudget, responseBudgetError, chargeResponse } from './response-budget.ts'
export { sharedState } from './shared.ts'
export { backoffMs, sleep, finishesWithin } from './sleep.ts'
export {
  AUTHORIZATION_PROTOCOL,
  TOKEN_PROBE,
  authorizationProtocols,
  tokenDialers,
} from './token-sign-in.ts'
export type { TokenDialers } from './token-sign-in.ts'
export { volumeSpace } from './volume-space.ts'
export type { BlockCounts } from './volume-space.ts'
