import type { Mutant } from '../../src/mutant.ts'

const BURSTS = 'tests/integration/test/capacity/client-bursts.test.ts'
const FRAMES = 'packages/kv/test/client/small-frames.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'full-connections-backup-page-exceeds-frame',
    file: 'packages/kv/src/backup/captures.ts',
    find: 'Math.min(bytesMax, PAGE_BYTES)',
    replace: 'PAGE_BYTES',
    breaks: 'A backup fails on hosts with small frames.',
    killedBy: [{ file: FRAMES, name: 'by backup' }],
  },
  {
    id: 'full-connections-listener-limits-answers',
    file: 'packages/transport-ws/src/client-listener.ts',
    find: 'Math.max(frameBytesMax, context.limits.frameBytesMax)',
    replace: 'frameBytesMax',
    breaks: 'A listener with small frames ends the connection at each long answer.',
    killedBy: [{ file: BURSTS, name: 'listener with small frames' }],
  },
]
