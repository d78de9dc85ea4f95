// Bugs of the lab: a scene that is another one when it is opened again, or a verdict that is too kind.
import type { Mutant } from '../../src/mutant.ts'

const engine = 'apps/lab/test/engine.test.ts'
const session = 'apps/lab/test/session.test.ts'
const synod = 'apps/lab/test/synod.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'lab-scenes-differ-when-replayed',
    file: 'apps/lab/src/engine/lab.ts',
    find: 'this.#cluster.client(`you ${++this.#asked}`)',
    replace: 'this.#cluster.client(`you ${this.#done}`)',
    breaks: 'A write by hand has other delays where its scene is opened from an address.',
    killedBy: [{ file: engine, name: 'is the same run again' }],
  },
  {
    id: 'lab-clients-do-not-wait',
    file: 'apps/lab/src/engine/load.ts',
    find: 'random, timeoutMs: Infinity',
    replace: 'random, timeoutMs: 3_000',
    breaks: 'A client that finds no host for three seconds ends the run.',
    killedBy: [{ file: engine, name: 'found no host for a while' }],
  },
  {
    id: 'lab-late-answers-unjudged',
    file: 'apps/lab/src/engine/judge.ts',
    find: 'period.endsMs > this.#now() || period.open.size > 0',
    replace: 'period.endsMs > this.#now()',
    breaks: 'An answer that comes after its keys were last used is not judged.',
    killedBy: [{ file: engine, name: 'ends long after' }],
  },
  {
    id: 'lab-stores-get-different-faults',
    file: 'apps/lab/src/page/session.ts',
    find: '          break\n',
    replace: '',
    breaks: 'A fault that the first store refuses is injected into the second one.',
    killedBy: [{ file: session, name: 'does nothing to the second store' }],
  },
  {
    id: 'lab-writes-open-new-sessions',
    file: 'apps/lab/src/engine/lab.ts',
    find: 'this.#writer ??=',
    replace: 'this.#writer =',
    breaks: 'The entry that a lesson calls an uncommitted write is the session of a new client.',
    killedBy: [{ file: 'apps/lab/test/lessons.test.ts', name: 'shows what its texts describe' }],
  },
  {
    id: 'lab-server-outlives-interrupt',
    file: 'apps/lab/src/live/processes.ts',
    find: 'for (const timer of this.#timers) timer.cancel()',
    replace: '',
    breaks: 'The live server does not end while a client of a closed lab waits to connect.',
    killedBy: [{ file: 'apps/lab/test/live.test.ts', name: 'leaves no timer' }],
  },
  {
    id: 'lab-synod-forgets-votes',
    file: 'apps/lab/src/synod/slots.ts',
    find: 'r.stored.slot === slot ? r.stored.acceptor : newAcceptor',
    replace: 'newAcceptor',
    breaks: 'An acceptor forgets what it has accepted, so two values are chosen for one slot.',
    killedBy: [{ file: synod, name: 'keeps what it has promised' }],
  },
  {
    id: 'lab-synod-votes-without-its-disk',
    file: 'apps/lab/src/synod/state.ts',
    find: 'bootstrap === undefined ? 0 : 1',
    replace: '1',
    breaks: 'A replica that has lost its disk votes again where it may have voted.',
    killedBy: [{ file: synod, name: 'lost its disk' }],
  },
  {
    id: 'lab-synod-adds-absent-voters',
    file: 'apps/lab/src/synod/leader.ts',
    find: 'added.every((id) => isActive(r, id))',
    replace: 'added.length >= 0',
    breaks: 'A voter is added before it can vote, so one more failure stops the group.',
    killedBy: [{ file: synod, name: 'survives the faults' }],
  },
]
