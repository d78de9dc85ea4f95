// The hard state: one small record that is replaced atomically. If a promise and an acceptance were
// written separately, a crash could separate them.
import type { ByteReader, ByteWriter, Codec, LogIndex, Membership } from '@quorate/core'
import { QuorateError, membershipCodec } from '@quorate/core'
import { refuseSwitchableMark } from '@quorate/core/internal'
import type { Ballot } from '../wire/ballot.ts'
import type { Floor } from '../wire/floor.ts'
import { readFloor, writeFloor } from '../wire/floor.ts'

/** The state that an acceptor must keep across restarts, besides its log. */
export interface HardState {
  /** Nothing of a lower ballot will be accepted. */
  readonly promised: Ballot
  /**
   * The log was last accepted as a whole under this ballot, of the membership in force; 0 where
   * never.
   */
  readonly accepted: Ballot
  /** Known to be decided when it was written; a lower bound. */
  readonly decided: LogIndex
  /** The last configuration in which the replica may have lost votes, and so must not count. */
  readonly lostStateUpTo: number
  /** The former end of a log that has lost accepted entries. */
  readonly floor: Floor | undefined
  /** Set while lost decided entries must be fetched again. */
  readonly relearn: Relearn | undefined
  /** The members before the first entry ever; `undefined` on a replica that joined. */
  readonly initial: Membership | undefined
}

/** {@link HardState.lostStateUpTo} until a leader has confirmed the current configuration. */
export const NO_CONFIGURATION: number = Number.MAX_SAFE_INTEGER

/** The version of hard state and entries on disk. */
export const FORMAT = 1

/**
 * Encodes the version, `promised`, `accepted`, `decided`, `lostStateUpTo`, flags, `floor`,
 * `relearn` and `initial`.
 */
export const hardStateCodec: Codec<HardState> = {
  write(writer, state) {
    writer.uint8(FORMAT)
    writer.varint(state.promised)
    writer.varint(state.accepted)
    writer.varint(state.decided)
    writer.varint(state.lostStateUpTo)
    const { floor, relearn } = state
    const flags = (floor === undefined ? 0 : 2) | (relearn === undefined ? 0 : 4)
    writer.uint8((state.initial === undefined ? 0 : 1) | flags)
    if (floor !== undefined) writeFloor(writer, floor)
    if (relearn !== undefined) writeRelearn(writer, relearn)
    if (state.initial !== undefined) membershipCodec.write(writer, state.initial)
  },
  read(reader) {
    const version = reader.uint8()
    refuseSwitchableMark(version)
    if (version !== FORMAT) {
      throw new QuorateError(
        'MALFORMED',
        `unsupported Paxos hard state version ${version}; this release reads version ${FORMAT}`,
      )
    }
    const promised = reader.varint()
    const accepted = reader.varint()
    const decided = reader.varint()
    const lostStateUpTo = reader.varint()
    const bits = reader.uint8()
    if (bits > 7) throw new QuorateError('MALFORMED', 'a hard state with unknown flags')
    if (accepted > promised) {
      throw new QuorateError('MALFORMED', 'a hard state that accepted more than it promised')
    }
    const floor = (bits & 2) === 0 ? undefined : readFloor(reader)
    const relearn = (bits & 4) === 0 ? undefined : readRelearn(reader)
    if (relearn !== undefined && relearn.accepted > promised) {
      throw new QuorateError('MALFORMED', 'a hard state that had accepted more than it promised')
    }
    const initial = (bits & 1) === 0 ? undefined : membershipCodec.read(reader)
    return { promised, accepted, decided, lostStateUpTo, floor, relearn, initial }
  },
}

function writeRelearn(writer: ByteWriter, { decided, accepted, floor, configMax }: Relearn): void {
  writer.varint(decided)
  writer.varint(accepted)
  writeFloor(writer, floor)
  writer.varint(configMax)
}

function readRelearn(reader: ByteReader): Relearn {
  const decided = reader.varint()
  const accepted = reader.varint()
  const floor = readFloor(reader)
  return { decided, accepted, floor, configMax: reader.varint() }
}

/**
 * The decided entries that a replica has to fetch again before it takes part, and its earlier
 * state.
 */
export interface Relearn {
  /** The decided index before the damage. */
  readonly decided: LogIndex
  /** The accepted ballot before the damage, in the configuration in force at `decided`. */
  readonly accepted: Ballot
  /** The end of the log before the damage. */
  readonly floor: Floor
  /** An upper bound on the configuration in force at `decided`. */
  readonly configMax: number
}
