// An import, export, backup or restore, as the client that runs it reports it for the status.
import { field } from './field-checks.ts'

const KINDS: readonly unknown[] = ['import', 'export', 'backup', 'restore']
const TEXT_LENGTH_MAX = 200

/** A long operation that a client runs. Every user can read it in the status. */
export interface ClientOperation {
  /** The type of the operation. */
  readonly kind: 'import' | 'export' | 'backup' | 'restore'
  /** What the operation works on, such as `store "tickets"`, in at most 200 characters. */
  readonly subject: string
  /** The current step, such as `checking`, in at most 200 characters. Each step has its own estimate of the remaining time. */
  readonly step: string
  /** The part of the step that is done, from 0 to 1; absent if it is unknown. */
  readonly progress?: number | undefined
}

export function isClientOperation(value: unknown): value is ClientOperation {
  const { kind, subject, step, progress = 0 } = Object(value) as ClientOperation
  return (
    KINDS.includes(kind) &&
    [subject, step].every((text) => field.string(text) && text.length <= TEXT_LENGTH_MAX) &&
    Number.isFinite(progress) &&
    progress >= 0 &&
    progress <= 1
  )
}
