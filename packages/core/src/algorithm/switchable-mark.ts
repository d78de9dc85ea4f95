// Lets a decoder recognize the bytes of `switchable`, which begin with 255 where an algorithm writes its version.
import { QuorateError } from '../errors.ts'

/**
 * Refuses a hard state or message that `switchable` has wrapped, with the remedy.
 *
 * @param version The first byte.
 * @throws `MALFORMED` if the byte begins the mark of `switchable`.
 */
export function refuseSwitchableMark(version: number): void {
  if (version !== 0xff) return
  throw new QuorateError(
    'MALFORMED',
    'malformed bytes: the group uses switchable() to change its algorithm: pass the same switchable() as its other hosts, and recover it with offlineGroups',
  )
}
