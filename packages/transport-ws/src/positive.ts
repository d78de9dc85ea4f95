// Validates options that must be positive numbers. The browser dialer imports this file too, so
// this file must not depend on Node modules.
import { QuorateError } from '@quorate/core'

export function positive(name: string, value: number | undefined, otherwise: number): number {
  if (value === undefined) return otherwise
  if (Number.isFinite(value) && value > 0) return value
  throw new QuorateError('INVALID_OPTIONS', `${name} must be a positive number`)
}
