// The handshake and the request records of key clients.
import { FrameBuilder, PING_TIMEOUT_MS } from '@quorate/cluster/internal'
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import type { ClusterId, NodeId } from '@quorate/core'
import { encodeAdmin } from '../protocol/admin.ts'
import { readRequest, writeRequest } from '../protocol/wire.ts'
import type { KvRequest } from '../protocol/wire.ts'
import { decodeMap, encodeMap } from '../routing/routes.ts'
import type { ClusterMap } from '../routing/routes.ts'

export { CLUSTER_RECORD, eachRecord, readReplyRecord } from '@quorate/cluster/internal'

const MAGIC = 0x43564b51 // "QKVC"
/** The version of the protocol between client and host. */
const PROTOCOL_VERSION = 1

/**
 * The id of a request that follows the hello in its frame, and says that the client can follow a reshard. A host of
 * 0.8.0 refuses a client without it once the store is resharded. The request needs no response.
 */
export const FOLLOWS_RESHARDS: number = Number.MAX_SAFE_INTEGER - 2

/** The first response of a host to a client. */
export interface Welcome {
  readonly host: NodeId
  readonly cluster: ClusterId
  readonly fingerprint: number
  /** Most bytes of one command. */
  readonly commandBytesMax: number
  /** Most concurrent requests on one connection. */
  readonly inFlightMax: number
  /** The host's map. */
  readonly map: ClusterMap
}

/** A request in a frame. */
export interface RequestRecord {
  /** Identifies the response; from 1. */
  readonly id: number
  /** The host that is meant; empty: the one that the connection leads to. */
  readonly target: string
  readonly request: KvRequest
}

/** Gathers records for one frame. */
export class FrameWriter extends FrameBuilder {
  /** The client's first record: the name of the store. */
  hello(store: string): void {
    this.record((writer) => {
      writer.uint32(MAGIC)
      writer.uint8(PROTOCOL_VERSION)
      writer.text(store)
    })
  }

  /** See {@link FOLLOWS_RESHARDS}. */
  followsReshards(): void {
    const payload = encodeAdmin({ op: 'where' })
    this.request(FOLLOWS_RESHARDS, '', { kind: 'admin', timeoutMs: PING_TIMEOUT_MS, payload })
  }

  /** The host's first record. */
  welcome(welcome: Welcome): void {
    const body = new ByteWriter(1_024)
    body.text(welcome.host)
    body.text(welcome.cluster)
    body.uint32(welcome.fingerprint)
    body.varint(welcome.commandBytesMax)
    // A host without such a limit has none that is an integer.
    body.varint(Math.min(Math.floor(welcome.inFlightMax), Number.MAX_SAFE_INTEGER))
    body.bytes(encodeMap(welcome.map))
    this.reply(0, { ok: true, mapVersion: welcome.map.version, body: body.view() })
  }

  request(id: number, target: string, request: KvRequest): void {
    this.record((writer) => {
      writer.varint(id)
      writer.text(target)
      writeRequest(writer, request)
    })
  }
}

/** Reads a client's first record: the name of the store. */
export function readHello(record: Uint8Array): string {
  const reader = new ByteReader(record)
  if (reader.uint32() !== MAGIC) throw malformed('the peer is not a client of a store')
  const version = reader.uint8()
  if (version !== PROTOCOL_VERSION) {
    const message = `the client speaks version ${version}, this host ${PROTOCOL_VERSION}`
    throw new QuorateError('WIRE_VERSION_MISMATCH', message)
  }
  const store = reader.text()
  reader.end()
  return store
}

/** Reads a host's welcome. */
export function readWelcome(body: Uint8Array): Welcome {
  const reader = new ByteReader(body)
  const [host, cluster] = [reader.text(), reader.text()]
  const fingerprint = reader.uint32()
  const [commandBytesMax, inFlightMax] = [reader.varint(), reader.varint()]
  const map = decodeMap(reader.bytes())
  reader.end()
  return { host, cluster, fingerprint, commandBytesMax, inFlightMax, map }
}

export function readRequestRecord(record: Uint8Array): RequestRecord {
  const reader = new ByteReader(record)
  const id = reader.varint()
  if (id === 0) throw malformed('a request without a number')
  const target = reader.text()
  return { id, target, request: readRequest(reader.raw(reader.remaining)) }
}

function malformed(what: string): QuorateError {
  return new QuorateError('MALFORMED', `malformed frame: ${what}`)
}
