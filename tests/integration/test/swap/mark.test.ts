// An algorithm that runs without `switchable` names it when it meets its bytes.
import { decode } from '@quorate/core'
import type { Codec } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { expect, test } from 'vitest'
import { hardStateCodec as paxosState } from '../../../../packages/paxos/src/state/hard-state.ts'
import { hardStateCodec as raftState } from '../../../../packages/raft/src/state/hard-state.ts'

/** The stored and sent mark of `switchable`, which no release may change. */
const MARK = Uint8Array.of(0xff, 0x71, 0x73, 0x77, 0x01)

test.each<[string, Codec<unknown>]>([
  ['Raft messages', raft().codec],
  ['Paxos messages', paxos().codec],
  ['the Raft hard state', raftState],
  ['the Paxos hard state', paxosState],
])('the decoder of %s refuses the mark with MALFORMED, and names switchable', (_, codec) => {
  expect(() => decode(codec, MARK)).toThrow(
    expect.objectContaining({ code: 'MALFORMED', message: expect.stringContaining('switchable') }),
  )
})
