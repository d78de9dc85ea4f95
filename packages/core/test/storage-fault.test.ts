// Detects a peer that reconnects with a different storage, or with an older copy of its storage.
import { expect, test } from 'vitest'
import { storageFault } from '@quorate/core'

const before = { store: 's1', epoch: 5, run: 'a' }
const another = /another storage than before/
const older = /copy of an older disk/

test.each([
  [
    'accepts a peer that connects for the first time',
    undefined,
    { store: 's1', epoch: 1, run: 'a' },
    undefined,
  ],
  ['accepts a peer that reconnects without a restart', before, { ...before }, undefined],
  [
    'accepts a peer that has restarted with the same storage',
    before,
    { store: 's1', epoch: 6, run: 'b' },
    undefined,
  ],
  [
    'refuses a peer that returns with a different storage',
    before,
    { store: 's2', epoch: 9, run: 'b' },
    another,
  ],
  ['refuses a peer that no longer has a storage', before, { run: 'b' }, another],
  [
    'refuses a peer that has a storage but had none before',
    { run: 'a' },
    { store: 's1', epoch: 1, run: 'b' },
    another,
  ],
  [
    'accepts a peer with a different storage if the peer asks to rejoin',
    before,
    { store: 's2', epoch: 1, run: 'b', rejoin: true },
    undefined,
  ],
  [
    'refuses a peer that returns with an older copy of its storage',
    before,
    { store: 's1', epoch: 4, run: 'b' },
    older,
  ],
  [
    'refuses an older copy of a storage even if the peer asks to rejoin',
    before,
    { store: 's1', epoch: 4, run: 'b', rejoin: true },
    older,
  ],
  [
    'refuses a peer that has restarted without increasing its start counter',
    before,
    { store: 's1', epoch: 5, run: 'b' },
    older,
  ],
  ['accepts a peer that has never had a storage', { run: 'a' }, { run: 'b' }, undefined],
  [
    'accepts a peer that no longer reports a start counter',
    before,
    { store: 's1', run: 'b' },
    undefined,
  ],
  [
    'accepts a peer that reports a start counter for the first time',
    { store: 's1', run: 'a' },
    { ...before, run: 'b' },
    undefined,
  ],
  [
    'refuses a peer that reports a lower start counter without a restart',
    before,
    { ...before, epoch: 4 },
    older,
  ],
])('storageFault %s', (_name, known, now, fault) => {
  expect(storageFault(known, now) ?? '').toMatch(fault ?? /^$/)
})
