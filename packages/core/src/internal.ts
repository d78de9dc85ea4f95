// What other Quorate packages build on. It is not a public API, and may change in any release.
export { ActiveCalls, activeCalls } from './active-calls.ts'
export { isLoopback, shownAddress, warnOfWildcard, wildcardWarning } from './addresses.ts'
export { catchUpIndex } from './algorithm/catch-up.ts'
export type { CatchingUp } from './algorithm/catch-up.ts'
export { awaitsChange, changeDeadline } from './algorithm/change.ts'
export type { Changing } from './algorithm/change.ts'
export { configHistory, membershipPayload } from './algorithm/config-history.ts'
export type { Config, ConfigHistory } from './algorithm/config-history.ts'
export { deliverRead, deliverUpTo, noteApplied } from './algorithm/deliver.ts'
export type { Applying } from './algorithm/deliver.ts'
export { readEntries, writeEntries } from './algorithm/entries.ts'
export {
  drawToken,
  forwardRead,
  forwardedWakeAt,
  leaderFound,
  leaderLost,
  tickForwarded,
} from './algorithm/forwarded-reads.ts'
export type { AskLeader, Forwarding } from './algorithm/forwarded-reads.ts'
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
export { endHibernation, hibernate, isIdle } from './algorithm/hibernation.ts'
export type { Hibernating, HibernatingPeer } from './algorithm/hibernation.ts'
export { inflight } from './algorithm/inflight.ts'
export type { Inflight } from './algorithm/inflight.ts'
export {
  echoedStamp,
  echoOf,
  mayUseLease,
  noLeaseDemand,
  reviewDemand,
  wantLease,
} from './algorithm/lease-demand.ts'
export type { LeaseDemand } from './algorithm/lease-demand.ts'
export { leaseHolds, renewLease, renounceLease, surrenderLease } from './algorithm/lease.ts'
export type { Leasing } from './algorithm/lease.ts'
export { pendingReads } from './algorithm/pending-reads.ts'
export type { ForwardedRead, LeaderRead, PendingReads } from './algorithm/pending-reads.ts'
export { commandEntries } from './algorithm/proposals.ts'
export { expireReads, readBarriers } from './algorithm/read-barriers.ts'
export type { Confirming, ReadBarriers, ReadRules } from './algorithm/read-barriers.ts'
export { replicaLog } from './algorithm/replica-log.ts'
export type { ReplicaLog } from './algorithm/replica-log.ts'
export { beginRound, noteConfirmed, startHeartbeats } from './algorithm/rounds.ts'
export type { Heartbeating } from './algorithm/rounds.ts'
export { noticeStall } from './algorithm/stall.ts'
export type { Stalling } from './algorithm/stall.ts'
export { refuseSwitchableMark } from './algorithm/switchable-mark.ts'
export { abandonTransfer, expireTransfer, settleTransfer, transfers } from './algorithm/transfer.ts'
export type {
  Transfer,
  TransferPeer,
  TransferRules,
  Transferring,
  Transfers,
} from './algorithm/transfer.ts'
export { assertNever } from './assert.ts'
export { captureContext } from './async-context.ts'
export type { InContext } from './async-context.ts'
export { BytePool } from './byte-pool.ts'
export { isBytes, compareBytes } from './bytes.ts'
export { CallTable } from './call-table.ts'
export type { NumberedCall } from './call-table.ts'
export { requiresCertificates } from './client-certificates.ts'
export { isoTime } from './clock.ts'
export { createEmitter } from './emitter.ts'
export type { Emitter } from './emitter.ts'
export { fairPool } from './fair-pool.ts'
export type { FairPoolOptions } from './fair-pool.ts'
export { FairQueue } from './fair-queue.ts'
export { addHostedStore, hostedStores } from './hosted-stores.ts'
export { exactJson } from './json.ts'
export { closeAll } from './lifecycle.ts'
export { temporaryListenError } from './listen-error.ts'
export { memoryLimits, spareBytes } from './memory-limits.ts'
export type { MemoryLimits, NodeProcess } from './memory-limits.ts'
export { inMicrotask } from './microtask.ts'
export { readableErrors } from './observability.ts'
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
export { randomSeed } from './random.ts'
export { RemainingTime } from './remaining-time.ts'
export { LARGE_REQUEST_BYTES, requestBudget } from './request-budget.ts'
export type { RequestTurn, RequestBudget } from './request-budget.ts'
export { responseBudget, responseBudgetError, chargeResponse } from './response-budget.ts'
export { rejectRetiredValue } from './retired-options.ts'
export { sharedState } from './shared.ts'
export { backoffMs, sleep, finishesWithin } from './sleep.ts'
export { isDurableStateMachine } from './state-machine.ts'
export {
  AUTHORIZATION_PROTOCOL,
  TOKEN_PROBE,
  authorizationProtocols,
  tokenDialers,
} from './token-sign-in.ts'
export type { TokenDialers } from './token-sign-in.ts'
export { parseFlatKey } from './tuple.ts'
export { volumeSpace } from './volume-space.ts'
export type { BlockCounts } from './volume-space.ts'
