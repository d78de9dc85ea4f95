// Commands from a body that has been written already: a retry changes the header alone, so the
// body is encoded once however often it is sent.
import { ByteWriter } from '@quorate/core'
import { transientBytes } from '../transient-bytes.ts'
import {
  encodeCommand,
  transactionVersion,
  writeCommandHeader,
  writeTransaction,
} from './command.ts'
import type { CommandHeader, SessionStep, TransactionBody } from './command.ts'

const writer = new ByteWriter(4096)

/** A transaction that is sent, perhaps several times; nothing may change the bytes of its body. */
export class SentTransaction {
  readonly #body: TransactionBody
  readonly #version: number
  #first: Uint8Array | undefined
  #bodyAt = 0

  constructor(body: TransactionBody) {
    this.#body = body
    this.#version = transactionVersion(body)
  }

  /** The bytes of the command. */
  encode(header: CommandHeader, step: SessionStep): Uint8Array {
    writer.reset()
    writeCommandHeader(writer, 'transaction', header, this.#version)
    writer.varint(step.session)
    writer.varint(step.seq)
    writer.varint(step.seq - step.floor)
    if (this.#first !== undefined) {
      writer.raw(this.#first.subarray(this.#bodyAt))
      return transientBytes.copy(writer.view())
    }
    // The first attempt encodes the whole command; later ones reuse its body.
    this.#bodyAt = writer.length
    writeTransaction(writer, this.#body)
    this.#first = transientBytes.copy(writer.view())
    return this.#first
  }
}

/** The bytes of a command that opens a session. */
export function encodeOpen(header: CommandHeader): Uint8Array {
  return encodeCommand({ type: 'open', ...header })
}
