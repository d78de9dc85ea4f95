// The sender of a stream request. A stream outlives its requests, so the host that serves it must know the user.
import type { ByteReader, ByteWriter } from '@quorate/core'

const [NO_ORIGIN, ANONYMOUS, USER, OPERATOR] = [0, 1, 2, 3]

/** Set by the host that a request reaches first, which discards any origin that a client has sent. */
export interface StreamOrigin {
  /** Unique in the cluster. */
  readonly connection: string
  /** The version of the users on the first host. The serving host must not apply older permissions. */
  readonly usersVersion: number
  readonly caller:
    | {
        readonly user: string
        readonly address: string
        readonly credential?: string | undefined
        readonly isOperator?: boolean | undefined
      }
    | undefined
}

/** Appends an origin. */
export function writeOrigin(writer: ByteWriter, origin: StreamOrigin | undefined): void {
  if (origin === undefined) return writer.uint8(NO_ORIGIN)
  const { connection, usersVersion, caller } = origin
  writer.uint8(caller === undefined ? ANONYMOUS : caller.isOperator === true ? OPERATOR : USER)
  writer.text(connection)
  writer.varint(usersVersion)
  if (caller === undefined) return
  writer.text(caller.user)
  writer.text(caller.address)
  writer.uint8(Number(caller.credential !== undefined))
  if (caller.credential !== undefined) writer.text(caller.credential)
}

/** Reads an origin, or throws `MALFORMED`. */
export function readOrigin(reader: ByteReader): StreamOrigin | undefined {
  const kind = reader.uint8()
  if (kind === NO_ORIGIN) return undefined
  const [connection, usersVersion] = [reader.text(), reader.varint()]
  if (kind === ANONYMOUS) return { connection, usersVersion, caller: undefined }
  const [user, address] = [reader.text(), reader.text()]
  const credential = reader.uint8() === 0 ? undefined : reader.text()
  return {
    connection,
    usersVersion,
    caller: { user, address, credential, isOperator: kind === OPERATOR },
  }
}
