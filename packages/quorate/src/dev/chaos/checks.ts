// One check for each guarantee of the store, on the history of a chaos run.
import type { CheckResult, KvInput, Value } from '@quorate/linearizability'
import { check, checkSessions, kv } from '@quorate/linearizability'
import type { ChaosHistory, Recorded, RecordedWatch } from './history.ts'
import { STALENESS_MS, mayBeStale, writtenBy } from './history.ts'

/** How much earlier or later than its lifetime a key may expire (ADR 20). */
const EXPIRY_ERROR_MS = 1_000
const VIOLATIONS_MAX = 20

/** The result of one check. */
export interface Finding {
  readonly guarantee: string
  /** `undecided` if there was nothing to check, or the search reached its limit. */
  readonly verdict: 'holds' | 'violated' | 'undecided'
  /** How many calls, events, replicas or hosts were checked. */
  readonly checked: number
  /** The first violations. */
  readonly violations: readonly string[]
}

/** The result of a check that has looked at `checked` things. */
export function finding(
  guarantee: string,
  checked: number,
  violations: readonly string[],
): Finding {
  const otherwise = checked > 0 ? 'holds' : 'undecided'
  const verdict = violations.length > 0 ? 'violated' : otherwise
  return { guarantee, verdict, checked, violations: violations.slice(0, VIOLATIONS_MAX) }
}

/** The calls that must be linearizable by the model `kv`, which has no expiry. */
export function linearizablePart(operations: readonly Recorded[]): Recorded[] {
  return operations.filter((one) => !mayBeStale(one) && one.ttlMs === undefined)
}

/** Runs all checks; `search` has the details of the one for linearizability. */
export function checkHistory(history: ChaosHistory): {
  readonly findings: readonly Finding[]
  readonly search: CheckResult<KvInput, Value>
} {
  const { operations } = history
  const search = check(kv(), linearizablePart(operations))
  const answered = operations.filter(({ outcome }) => outcome === 'ok')
  const illegal =
    search.illegal === undefined ? [] : [`no order explains the calls on ${search.illegal.key}`]
  const decided = search.verdict === 'Unknown' ? 0 : linearizablePart(answered).length
  const findings = [
    finding('writes and fresh reads are linearizable', decided, illegal),
    checkOutcomes(history),
    checkSessionReads(answered),
    checkStaleness(answered),
    checkExpiry(answered),
    checkWatches(history),
  ]
  return { findings, search }
}

function checkOutcomes({ operations, watches }: ChaosHistory): Finding {
  const keyOf = new Map(operations.map((one) => [writtenBy(one), one.input.key]))
  const seen = operations
    .filter(({ input, output }) => input.op === 'get' && typeof output === 'string')
    .map(({ input, output }) => ({ key: input.key, value: output }))
    .concat(watches.flatMap(({ puts }) => puts))
  const violations = seen
    .filter(({ key, value }) => keyOf.get(value) !== key)
    .map(({ key, value }) => `${key} held ${value}, whose write had failed or was never made`)
  return finding('a write that failed is not applied', seen.length, [...new Set(violations)])
}

function checkSessionReads(answered: readonly Recorded[]): Finding {
  const reads = answered.filter(({ level }) => level === 'session')
  const keys = new Set(reads.map(({ input }) => input.key))
  const calls = answered.filter(({ input, level }) => keys.has(input.key) && level !== 'bounded')
  const violations = checkSessions(calls, {
    observe(operation) {
      const { input, version } = operation as Recorded
      const kind = input.op === 'get' ? 'read' : 'write'
      return version === undefined ? [] : [{ key: input.key, kind, version }]
    },
  }).map(
    ({ guarantee, later, expected, actual }) =>
      `${described(calls[later] as Recorded)} has version ${actual} after ${expected} (${guarantee})`,
  )
  return finding('session reads never go back', reads.length, violations)
}

function checkStaleness(answered: readonly Recorded[]): Finding {
  const writes = writesByKey(answered)
  const reads = answered.filter(({ level }) => level === 'bounded')
  const violations = reads.flatMap((read) => {
    const missed = writes
      .get(read.input.key)
      ?.find(
        (write) =>
          write.return < read.call - STALENESS_MS && (write.version ?? 0) > (read.version ?? 0),
      )
    return missed === undefined ? [] : [`${described(read)} misses ${described(missed)}`]
  })
  return finding('reads are within maxStalenessMs', reads.length, violations)
}

function checkExpiry(answered: readonly Recorded[]): Finding {
  const writes = writesByKey(answered)
  const violations: string[] = []
  let checked = 0
  for (const read of answered) {
    const write = writes.get(read.input.key)?.[0]
    if (read.input.op !== 'get' || write?.ttlMs === undefined) continue
    const alive =
      read.call > write.return && read.return < write.call + write.ttlMs - EXPIRY_ERROR_MS
    const expired = read.call > write.return + write.ttlMs + EXPIRY_ERROR_MS
    if (alive || expired) checked += 1
    if (alive && read.output === null)
      violations.push(`${described(read)} misses ${described(write)}`)
    if (expired && read.output !== null)
      violations.push(`${described(read)} returns the expired ${described(write)}`)
  }
  return finding('keys expire on time', checked, violations)
}

function checkWatches({ operations, watches }: ChaosHistory): Finding {
  const violations: string[] = []
  for (const watch of watches) {
    const versions = new Map<string, number>()
    const values = new Set<string>()
    for (const { key, value, version } of watch.puts) {
      if (values.has(value)) violations.push(`${value} of ${key} was reported twice`)
      else if (version <= (versions.get(key) ?? 0))
        violations.push(`${value} of ${key} is out of order`)
      values.add(value)
      versions.set(key, version)
    }
    for (const write of unreported(operations, watch)) {
      const skipped = (write.version ?? 0) < (versions.get(write.input.key) ?? 0)
      if (watch.complete || skipped) violations.push(`${described(write)} was not reported`)
    }
  }
  const events = watches.reduce((sum, { puts }) => sum + puts.length, 0)
  return finding('watches report each write once, in order', events, violations)
}

/** The acknowledged writes since the start of a watch that it has not reported. */
export function unreported(operations: readonly Recorded[], watch: RecordedWatch): Recorded[] {
  const reported = new Set<Value>(watch.puts.map(({ value }) => value))
  return operations.filter((one) => {
    const value = one.outcome === 'ok' && one.call > watch.startMs ? writtenBy(one) : undefined
    return value !== undefined && !reported.has(value)
  })
}

function writesByKey(answered: readonly Recorded[]): ReadonlyMap<string, readonly Recorded[]> {
  const writes = new Map<string, Recorded[]>()
  for (const one of answered) {
    if (writtenBy(one) === undefined) continue
    const others = writes.get(one.input.key)
    if (others === undefined) writes.set(one.input.key, [one])
    else others.push(one)
  }
  return writes
}

function described({ client, input, call }: Recorded): string {
  return `${input.op} ${input.key} by ${client} at ${(call / 1_000).toFixed(3)} s`
}
