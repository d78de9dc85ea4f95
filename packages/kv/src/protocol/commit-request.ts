// All commands of a commit across shards as one request, for a host to send in order (ADR 64). The response is that of a
// batch, and covers the commands that the host has sent.
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import type { NodeId, ShardId } from '@quorate/core'
import { BATCH_BYTES_MAX } from '../machine/command-batch.ts'
import { isTransaction, peekHeader } from '../machine/command.ts'
import { transientBytes } from '../transient-bytes.ts'

/** In the place of a command's version. */
const COMMIT_VERSION = 129

const writer = new ByteWriter(4_096)

/** A command in a session of the client. */
export interface AddressedCommand {
  /** The presumed leader of its shard. */
  readonly to: NodeId
  readonly payload: Uint8Array
}

/** The commands that commit a transaction if all of its conditions hold. */
export interface CommitRequest {
  /** The prepares, the decide, and a resolve for each prepare; at most 255. */
  readonly commands: readonly AddressedCommand[]
  /** Whether the response waits for the resolves. Otherwise it leaves them out. */
  readonly awaitsResolves: boolean
}

export function isCommitRequest(bytes: Uint8Array): boolean {
  return bytes[0] === COMMIT_VERSION
}

/** The number of commands in a commit request. */
export function commitCommandCount(bytes: Uint8Array): number {
  return bytes[1] ?? 0
}

export function encodeCommitRequest({ commands, awaitsResolves }: CommitRequest): Uint8Array {
  writer.reset()
  writer.uint8(COMMIT_VERSION)
  writer.uint8(commands.length)
  writer.uint8(Number(awaitsResolves))
  for (const { to, payload } of commands) {
    writer.text(to)
    writer.bytes(payload)
  }
  return transientBytes.copy(writer.view())
}

/**
 * Splits a commit request into views of its commands.
 *
 * @throws QuorateError `MALFORMED`
 */
export function decodeCommitRequest(bytes: Uint8Array): CommitRequest {
  if (bytes.length > BATCH_BYTES_MAX) throw malformed(`more than ${BATCH_BYTES_MAX} bytes`)
  const reader = new ByteReader(bytes)
  reader.uint8()
  const count = reader.uint8()
  if (count < 3 || count % 2 === 0) throw malformed(`${count} commands`)
  const awaitsResolves = reader.uint8() > 0
  const commands: AddressedCommand[] = []
  const shards: ShardId[] = []
  while (commands.length < count) {
    const command = { to: reader.text(), payload: reader.bytes() }
    // Throws for a nested batch or commit request.
    shards.push(peekHeader(command.payload).shard)
    if (!isTransaction(command.payload)) throw malformed('a command that is not a transaction')
    commands.push(command)
  }
  reader.end()
  const resolved = shards.splice((count >> 1) + 1)
  if (new Set(shards).size < shards.length) throw malformed('a repeated shard')
  if (resolved.some((shard, at) => shard !== shards[at]))
    throw malformed('resolves that do not match the prepares')
  return { commands, awaitsResolves }
}

function malformed(what: string): QuorateError {
  return new QuorateError('MALFORMED', `malformed commit request: ${what}`)
}
