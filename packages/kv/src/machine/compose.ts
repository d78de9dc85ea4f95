// Commands from a body that has been written already: a retry changes the header alone, so the
// body is encoded once however often it is sent.
import { ByteWriter } from '@quorate/core'
import {
  encodeCommand,
  transactionVersion,
  writeCommandHeader,
  writeTransaction,
} from './command.ts'
import type { CommandHeader, SessionStep, TransactionBody } from './command.ts'

const writer = new ByteWriter(4096)

/** A transaction that is sent, perhaps several times. */
export interface SentTransaction {
  /** Whether hosts of the first release refuse it. */
  readonly isNewer: boolean
  /** The bytes of the command. */
  encode(header: CommandHeader, step: SessionStep): Uint8Array
}

/** Prepares a transaction to be sent; nothing else may change the bytes of its body. */
export function sentTransaction(body: TransactionBody): SentTransaction {
  let content: Uint8Array | undefined
  const version = transactionVersion(body)
  return {
    isNewer: version > 1,
    encode(header, step) {
      writer.reset()
      writeCommandHeader(writer, 'transaction', header, version)
      writer.varint(step.session)
      writer.varint(step.seq)
      writer.varint(step.seq - step.floor)
      if (content !== undefined) {
        writer.raw(content)
        return writer.finish()
      }
      // The first attempt encodes the whole command; later ones reuse its body.
      const at = writer.length
      writeTransaction(writer, body)
      const payload = writer.finish()
      content = payload.subarray(at)
      return payload
    },
  }
}

/** The bytes of a command that opens a session. */
export function encodeOpen(header: CommandHeader): Uint8Array {
  return encodeCommand({ type: 'open', ...header })
}
