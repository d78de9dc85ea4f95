// Single-decree Paxos with three acceptors, in which commands decide which messages arrive.
import type { SynodAcceptor, SynodMessage } from '@quorate/paxos'
import { SynodAttempt, answer, newAcceptor } from '@quorate/paxos'
import type { World } from './world.ts'
import { timeless } from './world.ts'

const ACCEPTORS = ['a', 'b', 'c']
const PROPOSERS = { P: { attempt: 1, wish: 'red' }, Q: { attempt: 2, wish: 'blue' } }

/** The current request of a proposer reaches some acceptors, and their replies reach it. */
export interface Delivery {
  readonly from: keyof typeof PROPOSERS
  readonly to: readonly string[]
}

interface Exchange {
  readonly from: string
  readonly to: string
  readonly request: SynodMessage<string>
  readonly reply: SynodMessage<string>
}

/** The acceptors, all messages so far, and the value that each proposer knows to be chosen. */
export interface SynodState {
  readonly acceptors: Readonly<Record<string, SynodAcceptor<string>>>
  readonly exchanges: readonly Exchange[]
  readonly chosen: Readonly<Record<Delivery['from'], string | undefined>>
}

function attemptOf(proposer: Delivery['from']): SynodAttempt<string> {
  const { attempt, wish } = PROPOSERS[proposer]
  return new SynodAttempt({ attempt, proposer }, ACCEPTORS, wish)
}

/** Two proposers that have not sent anything. */
export function createSynod(): World<SynodState, Delivery> {
  const acceptors = Object.fromEntries<SynodAcceptor<string>>(
    ACCEPTORS.map((id) => [id, newAcceptor]),
  )
  const attempts = { P: attemptOf('P'), Q: attemptOf('Q') }
  const exchanges: Exchange[] = []
  const state = (): SynodState => ({
    acceptors: { ...acceptors },
    exchanges: [...exchanges],
    chosen: { P: attempts.P.chosen?.value, Q: attempts.Q.chosen?.value },
  })
  return timeless(state, ({ from, to: reached }) => {
    const request = attempts[from].asks
    for (const to of reached) {
      const { acceptor, reply } = answer(acceptors[to] ?? newAcceptor, request)
      acceptors[to] = acceptor
      if (reply === undefined) continue
      attempts[from].take(to, reply)
      exchanges.push({ from, to, request, reply })
    }
  })
}
