// The status of a cluster in the shape of a store's: one shard, whose replicas are the members.
import { isQuorateError } from '@quorate/core'
import type { HostStatus, KvStatus, ShardReplicaStatus } from '@quorate/kv'
import type { CallTime } from './call-time.ts'
import type { Client } from './client.ts'
import type { Keys } from './keys.ts'
import type { Member, MemberStatus } from './messages.ts'
import { MEMBERS, RANGE, STATUS } from './methods.ts'

/** How long a member may take to answer for itself. */
const MEMBER_MS = 2_000

interface Answer extends MemberStatus {
  readonly address: string
}

/** Asks the members that the client has an address of. */
export async function statusOf(client: Client, keys: Keys, time: CallTime): Promise<KvStatus> {
  const all = { ...keys.prefixed(new Uint8Array(0)), countOnly: true }
  const [{ members }, counted, ...found] = await Promise.all([
    client.call(MEMBERS, {}, time),
    client.call(RANGE, all, time),
    ...client.addresses.map((address) => askMember(client, address)),
  ])
  const answers = found.filter((answer) => answer !== undefined)
  const newest = answers.toSorted((a, b) => b.term - a.term)[0]
  const sorted = members.toSorted((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1))
  const leader = members.find(({ id }) => id === newest?.leader)
  const voters = sorted.filter(({ isLearner }) => !isLearner).map(nameOf)
  const answerOf = ({ id }: Member): Answer | undefined =>
    answers.find(({ header }) => header?.member === id)
  const hosts = sorted.map((member): HostStatus => {
    const answer = answerOf(member)
    return {
      id: nameOf(member),
      reachable: answer !== undefined,
      suspect: answer === undefined,
      address: answer?.address ?? member.addresses[0],
      leads: member === leader ? 1 : 0,
      replicas: 1,
    }
  })
  const replicas = sorted.flatMap((member): ShardReplicaStatus[] => {
    const answer = answerOf(member)
    if (answer === undefined) return []
    const { appliedIndex, lastIndex } = answer
    const role = member === leader ? 'leader' : member.isLearner ? 'learner' : 'follower'
    return [
      { host: nameOf(member), role, appliedIndex, commitIndex: lastIndex, lastIndex, sessions: 0 },
    ]
  })
  const shard = {
    shard: 0,
    group: 'etcd',
    epoch: 1,
    leader: leader && nameOf(leader),
    term: newest?.term ?? 0,
    voters,
    learners: sorted.filter(({ isLearner }) => isLearner).map(nameOf),
    owners: sorted.map(nameOf),
    underReplicated: replicas.filter(({ host }) => voters.includes(host)).length < voters.length,
    replicas,
    keys: counted.count,
    bytes: newest?.bytes ?? 0,
    requests: 0,
  }
  const cluster = counted.header?.cluster.toString(16) ?? ''
  return { name: 'etcd', cluster, mapVersion: 1, hosts, shards: [shard] }
}

/** What a member says of itself; `undefined` where it does not answer. */
async function askMember(client: Client, address: string): Promise<Answer | undefined> {
  const call = { what: `the status of ${address}`, timeoutMs: MEMBER_MS }
  try {
    return await client.within(call, async (time) => {
      return { ...(await client.call(STATUS, {}, time, { local: true, address })), address }
    })
  } catch (error) {
    // etcd 3.5.28 to 3.5.31 and 3.6.0 to 3.6.11 report their status to admins only; the member is not unreachable.
    if (isQuorateError(error, 'UNAUTHORIZED')) throw error
    return undefined
  }
}

/** The name of a member, or its number in hexadecimal where it has none yet. */
function nameOf({ name, id }: Member): string {
  return name === '' ? id.toString(16) : name
}
