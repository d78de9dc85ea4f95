// Checks a transaction against the limits of this host before it is proposed.
import { QuorateError } from '@quorate/core'
import { kvLimits, valueBytesMaxOf } from '../../limits.ts'
import { ANSWER_TOO_LONG, readsTooMuchOfItself } from '../../machine/answer-size.ts'
import { decodeCommand, longestValue } from '../../machine/command.ts'
import type { TransactionBody } from '../../machine/command.ts'

/**
 * Checks a command above version 1. Only transactions have such versions.
 *
 * @throws QuorateError `MALFORMED`, `LIMIT_EXCEEDED`
 */
export function checkCommandLimits(payload: Uint8Array, commandBytesMax: number): void {
  const body = decodeCommand(payload) as TransactionBody
  if (readsTooMuchOfItself(body)) throw new QuorateError('LIMIT_EXCEEDED', ANSWER_TOO_LONG)
  const size = longestValue(body)
  if (size <= kvLimits.valueBytesMax) return
  // A longer one might fit into this command, but not into the one that moves it to another range.
  const limit = valueBytesMaxOf(commandBytesMax)
  if (size <= limit) return
  const message = `a value must have at most ${limit} bytes on this host, got ${size}: give all hosts the same commandBytesMax`
  throw new QuorateError('LIMIT_EXCEEDED', message, { details: { limit, size } })
}
