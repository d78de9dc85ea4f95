// Decodes and validates the administrative requests that this package answers.
import { QuorateError, isId } from '@quorate/core'
import type { SectionRequest } from './sections.ts'
import { THE_MAP, decodeWithData } from './admin.ts'
import type { PlacementRequest, SetRequest } from './admin.ts'
import { isClientOperation } from './client-operation.ts'
import { field, passesChecks } from './field-checks.ts'
import type { FieldCheck, RequestChecks } from './field-checks.ts'
import { isShardCount } from './reshard.ts'
import { isAlgorithmName, isZone } from './shard-map.ts'

const isIdList: FieldCheck = (value) => Array.isArray(value) && value.every(isId)

const SET_CHECKS: RequestChecks<SetRequest> = {
  'set-change': { command: field.object, operation: field.any },
  'set-report': { withFacts: field.any },
  'report-progress': { work: isClientOperation },
  forget: { name: isId },
  verify: { name: isId, restore: field.boolean },
  'kind-verify': { name: isId, restore: field.boolean },
  'kind-status': { name: isId },
  'kind-objections': { name: isId, host: isId },
}

const PLACEMENT_CHECKS: RequestChecks<PlacementRequest> = {
  where: {},
  placement: { isBrief: field.any, known: field.any },
  change: { command: field.object, operation: field.optional(isId), ifUnlisted: field.any },
  'set-replicas': { replicas: field.whole, operation: isId },
  'set-consensus': { algorithm: isAlgorithmName, operation: isId },
  reshard: { store: field.nullable(isId), shards: isShardCount, operation: isId },
  'set-zone': { host: isId, zone: isZone },
  'set-address': { host: isId, address: field.nullable(field.string) },
  outcome: { operation: isId },
  weights: {},
  group: { shard: field.whole },
  membership: { shard: field.whole, voters: isIdList, learners: isIdList, version: field.whole },
  transfer: { shard: field.whole, to: isId, waitUntilReady: field.any },
  prepare: { shard: field.whole, mayVoteNext: field.any },
  progress: {
    shard: (value) => value === THE_MAP || field.whole(value),
    appliedIndex: field.whole,
    isVoter: field.any,
  },
  'prepare-map': {},
  features: {},
  'consensus-check': { algorithm: isAlgorithmName },
  'reshard-check': { store: field.nullable(isId) },
  failed: {},
  'leave-objections': { host: isId },
  ...SET_CHECKS,
}

/** The checks of section requests, for the table of a store that streams sections. */
export const SECTION_CHECKS: RequestChecks<SectionRequest> = {
  'section-open': {
    section: field.string,
    mode: (value) =>
      ['export', 'positions', 'export-at', 'preview', 'check', 'import'].includes(value as string),
    overwrite: field.boolean,
    pass: field.optional(field.whole),
    pageBytes: field.positive,
    timeoutMs: field.positive,
    user: field.any,
    captured: field.optional(field.object),
    hold: field.optional(field.string),
  },
  'section-step': { stream: field.string, step: field.integer, data: field.optional(field.bytes) },
  'section-hold': { section: field.string, step: field.object },
  'section-close': { stream: field.string },
  'section-cut': { section: field.string, step: field.object, timeoutMs: field.positive },
}

/**
 * Reads a request. Those that `isStoreRequest` accepts pass unchanged, for the store to answer.
 *
 * @throws QuorateError `MALFORMED`
 */
export function decodeRequest(
  bytes: Uint8Array,
  isStoreRequest?: (value: object) => boolean,
): PlacementRequest {
  let value: Partial<Record<string, unknown>>
  try {
    value = decodeWithData(bytes) as typeof value
  } catch (cause) {
    throw malformed(cause)
  }
  if (!field.object(value)) throw malformed()
  if (!passesChecks(PLACEMENT_CHECKS, value) && isStoreRequest?.(value) !== true) throw malformed()
  const { op, shard } = value
  const request = op === 'prepare' ? { op, shard, mayVoteNext: value['isLearner'] } : value
  return request as unknown as PlacementRequest
}

/** Whether a decoded value is a valid request about sets and services. */
export function isSetRequest(value: object): value is SetRequest {
  return passesChecks(SET_CHECKS, value)
}

/** Whether a decoded value is a valid request about a section of a backup. */
export function isSectionRequest(value: object): value is SectionRequest {
  return passesChecks(SECTION_CHECKS, value)
}

function malformed(cause?: unknown): QuorateError {
  return new QuorateError('MALFORMED', 'a malformed placement request', { cause })
}
