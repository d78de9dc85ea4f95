// Replays a trace step by step, and reports the first difference with the events before it.
import { deepStrictEqual } from 'node:assert'
import type { NodeId } from '@quorate/core'
import type { Step, Trace } from './itf.ts'

const EVENTS_SHOWN = 8

/** Drives the cores of one algorithm through one trace. */
export interface Driver<E, R> {
  /** Lets the event happen at the core. */
  perform(step: Step<E, R>): void
  /** Throws if the core's state or messages differ from the specification's. */
  compare(replica: R): void
}

/** A message and its receiver. */
export interface Addressed {
  readonly to: NodeId
  readonly message: object
}

/** Throws at the first step at which a core differs from the specification. */
export function replay<E, R extends { readonly id: number }>(
  { name, steps }: Trace<E, R>,
  driver: Driver<E, R>,
): void {
  for (const [at, step] of steps.entries()) {
    try {
      driver.perform(step)
      driver.compare(step.replica)
    } catch (cause) {
      const events = steps
        .slice(0, at + 1)
        .filter(({ replica }) => replica.id === step.replica.id)
        .slice(-EVENTS_SHOWN)
        .map(({ event }) => JSON.stringify(event))
      const where = `${name}, step ${at}: replica ${step.replica.id} differs after`
      throw new Error([where, ...events].join('\n'), { cause })
    }
  }
}

/** Throws unless both have the same messages, in any order and apart from the ignored fields. */
export function assertSameMessages(
  actual: readonly Addressed[],
  expected: readonly Addressed[],
  ignored: readonly string[],
): void {
  const textOf = ({ to, message }: Addressed): string =>
    Object.entries({ ...message, to })
      .filter(([name]) => !ignored.includes(name))
      .map(([name, value]) => `${name}=${JSON.stringify(value)}`)
      .toSorted()
      .join(' ')
  deepStrictEqual(actual.map(textOf).toSorted(), expected.map(textOf).toSorted())
}
