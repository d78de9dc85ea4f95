// What the watch of a simulated group tells its history about witnesses, which have no-ops in place of commands.
import type { ConsensusCore, ConsensusInit, Entry } from '@quorate/core'
import { encode, encodeUtf8, membershipCodec, membershipOf, noEffects } from '@quorate/core'
import { expect, it } from 'vitest'
import { defaultPromises } from '../src/model/history.ts'
import { DiskImage } from '../src/run/disk-image.ts'
import { GroupWatch } from '../src/run/group-watch.ts'

const voters = ['a', 'b', 'w']
const withWitness = membershipOf({ voters, witnesses: ['w'] }, 2)
const command: Entry = { index: 1, epoch: 1, kind: 'command', payload: encodeUtf8('x') }
const change: Entry = {
  index: 2,
  epoch: 1,
  kind: 'membership',
  payload: encode(membershipCodec, withWitness),
}

/** A watch of two voters that have applied a command, and how the third host applies a no-op for it. */
function watched(): { watch: GroupWatch; applyNoop: () => void } {
  const watch = new GroupWatch({
    group: 'g',
    promises: defaultPromises,
    bootstrap: membershipOf({ voters: ['a', 'b'] }),
    disks: new Map(),
    writtenOf: () => undefined,
    fail: () => {},
    changed: () => {},
  })
  watch.history.applied('a', command, 1)
  const noop: Entry = { ...command, kind: 'noop', payload: new Uint8Array(0) }
  return { watch, applyNoop: () => watch.history.applied('w', noop, 1) }
}

it('knows a witness from the step that appends its change', () => {
  const { watch, applyNoop } = watched()
  expect(applyNoop).toThrow('state-machine-safety')
  const watcher = watch.watcherOf({ id: 'a', appliedIndex: 1 } as ConsensusInit)
  const effects = { ...noEffects, persist: { seq: 1, append: [change] } }
  watcher.stepped({ id: 'a' } as ConsensusCore, { type: 'peerReachable', peer: 'w' }, effects)
  expect(applyNoop).not.toThrow()
})

it('takes a former witness for one again after it has lost its disk', () => {
  const { watch, applyNoop } = watched()
  watch.history.applied('a', change, 1)
  watch.history.restored('w', membershipOf({ voters }, 3))
  expect(applyNoop).toThrow('state-machine-safety')
  watch.wiped('w', new DiskImage())
  expect(applyNoop).not.toThrow()
})
