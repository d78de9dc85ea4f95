// The store of the suite `records-on-disk`, and the check of its counters.
import assert from 'node:assert/strict'
import { defineStore } from 'quorate'
import { KINDS } from '../restart/records.ts'

export const SHARDS = 16
const { perKey, of } = KINDS['ticket']!

/** Spreads the order of creation over the order of keys, as random ids do. */
export const keyOf = (n: number): string => `acme/${(Math.imul(n, 0x9e3779b1) >>> 0).toString(36)}`
export const stateOf = (n: number): object => ({ ...perKey, ...of(n), tally: 0 })

export function ticketsOf(version: number) {
  return defineStore({
    name: 'tickets',
    shards: SHARDS,
    version,
    perKey: { ...perKey, title: '', dueAt: 0, labels: [] as string[], edits: 0, tally: 0 },
    migrations:
      version === 2 ? { 2: (ticket: { labels: string[] }) => void ticket.labels.push('v2') } : {},
    commands: {
      /** Each tally counts from zero, so a reused directory needs no reads before the commands. */
      edit(ticket, tally: number) {
        ticket.edits = ticket.tally === tally ? ticket.edits + 1 : 1
        ticket.tally = tally
      },
      postpone: (ticket) => ++ticket.dueAt,
    },
    queries: {
      title: (ticket) => ticket.title,
      edits: (ticket, tally: number) => (ticket.tally === tally ? ticket.edits : 0),
    },
  })
}

/** The calls of the record with this number. */
export type Tickets = (n: number) => {
  edit(tally: number): Promise<unknown>
  edits(tally: number): Promise<number>
}

/** The lowest and highest value that the counters of some records may have. */
export interface Tally {
  readonly id: number
  readonly counters: Map<number, { min: number; max: number }>
}

export const newTally = (): Tally => ({ id: Date.now(), counters: new Map() })

/** Runs a command, and counts it if its record is among the first `recordsMax` of the tally. */
export async function edit(
  tickets: Tickets,
  { id, counters }: Tally,
  n: number,
  recordsMax = Infinity,
): Promise<void> {
  if (counters.size < recordsMax && !counters.has(n)) counters.set(n, { min: 0, max: 0 })
  const counter = counters.get(n) ?? { min: 0, max: 0 }
  counter.max++
  await tickets(n).edit(id)
  counter.min++
}

/** Reads the counters back. Without failed commands, each must equal its acknowledged commands. */
export async function verify(tickets: Tickets, { id, counters }: Tally): Promise<void> {
  const shared = counters.entries()
  await inParallel(64, async () => {
    for (const [n, { min, max }] of shared) {
      const edits = await tickets(n).edits(id)
      assert(edits >= min && edits <= max, `record ${n} has ${edits} edits, not ${min} to ${max}`)
    }
  })
}

export async function inParallel(count: number, run: (at: number) => Promise<void>): Promise<void> {
  await Promise.all(Array.from({ length: count }, (_, at) => run(at)))
}
