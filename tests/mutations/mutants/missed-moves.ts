// Redirects for a caller that has missed a move.
import type { Mutant } from '../src/mutant.ts'

const file = 'packages/kv/src/routing/redirect.ts'
const killedBy = ['packages/kv/test/placement/missed-moves.test.ts']

export const mutants: readonly Mutant[] = [
  {
    id: 'missed-moves-only-leaders-named',
    file,
    find: 'members.includes(host.id) ?',
    replace: 'members.length > 0 ?',
    breaks: 'A host that has missed a move is served without the map.',
    killedBy,
  },
  {
    id: 'missed-moves-members-name-each-other',
    file,
    find: 'members.includes(host.id) ? undefined : ',
    replace: '',
    breaks: 'Two members without a replica do not send a caller to each other for ever.',
    killedBy,
  },
  {
    id: 'missed-moves-unreachable-member-named',
    file,
    find: 'members.find((id) => host.reachable(id))',
    replace: 'members[0]',
    breaks: 'A caller that has missed a move is not sent to a member that is down.',
    killedBy,
  },
]
