// A consensus core with a fixed primary, which commits once a majority has an entry on disk.
// It has no failover. docs/extend/consensus.md explains it and quotes parts of it.
import {
  QuorateError,
  decode,
  encode,
  entryBytes,
  entryCodec,
  membersOf,
  membershipCodec,
  noEffects,
  quorumIndex,
  snapshotMetaCodec,
  type Codec,
  type ConsensusCore,
  type ConsensusFactory,
  type ConsensusInit,
  type ConsensusStatus,
  type Effects,
  type Entry,
  type Envelope,
  type Input,
  type LogIndex,
  type Membership,
  type NodeId,
  type ReadReady,
  type Rejection,
  type SnapshotMeta,
} from '@quorate/core'

type Message =
  | { readonly type: 'append'; readonly commit: LogIndex; readonly entries: readonly Entry[] }
  | { readonly type: 'have'; readonly last: LogIndex }
  | { readonly type: 'offer'; readonly snapshot: SnapshotMeta }

/** Rejects invalid bytes as `MALFORMED`, and checks counts before allocating. */
const codec: Codec<Message> = {
  write(writer, message) {
    if (message.type === 'append') {
      writer.uint8(1)
      writer.varint(message.commit)
      writer.varint(message.entries.length)
      for (const entry of message.entries) entryCodec.write(writer, entry)
    } else if (message.type === 'have') {
      writer.uint8(2)
      writer.varint(message.last)
    } else {
      writer.uint8(3)
      snapshotMetaCodec.write(writer, message.snapshot)
    }
  },
  read(reader) {
    const type = reader.uint8()
    if (type === 1) {
      const commit = reader.varint()
      const count = reader.count(4) // an entry has at least four bytes
      const entries = Array.from({ length: count }, () => entryCodec.read(reader))
      return { type: 'append', commit, entries }
    }
    if (type === 2) return { type: 'have', last: reader.varint() }
    if (type === 3) return { type: 'offer', snapshot: snapshotMetaCodec.read(reader) }
    throw new QuorateError('MALFORMED', `there is no message ${type}`)
  },
}

const EPOCH = 1 // there is one leader for ever
const BEAT_MS = 100
const READ_ENTRIES = 16

interface State extends ConsensusInit {
  readonly members: Membership | undefined // undefined: neither passed in nor stored
  readonly primary: NodeId | undefined
  readonly peers: readonly NodeId[]
  readonly lastAtStart: LogIndex
  now: number
  wakeAt: number
  log: Entry[] // ends at `last`; what is missing at its beginning is being read
  first: LogIndex // of what storage holds
  last: LogIndex
  durable: LogIndex
  commit: LogIndex
  handed: LogIndex
  applied: LogIndex
  snapshot: SnapshotMeta | undefined
  fetching: string | undefined
  isReading: boolean
  membersStored: boolean
  seq: number
  writes: { readonly seq: number; readonly last: LogIndex }[]
  readonly have: Map<NodeId, LogIndex> // what each peer says that its disk holds
  readonly next: Map<NodeId, LogIndex> // what it is sent next
  readonly heardAt: Map<NodeId, number>
}

function start(init: ConsensusInit): State {
  const { recovered, id, appliedIndex } = init
  if (recovered.faulty.length > 0) throw new QuorateError('STORAGE_CORRUPT', 'entries are damaged')
  const { firstIndex, lastIndex, tail, snapshot, hardState } = recovered
  const members = hardState === undefined ? init.bootstrap : decode(membershipCodec, hardState)
  const primary = members?.voters[0]
  const peers = members === undefined ? [] : membersOf(members).filter((each) => each !== id)
  const beats = id === primary && peers.length > 0
  return {
    ...init,
    members,
    primary,
    peers,
    snapshot,
    lastAtStart: lastIndex,
    wakeAt: beats || tail.length <= lastIndex - firstIndex ? init.now : Number.POSITIVE_INFINITY,
    log: [...tail],
    first: firstIndex,
    last: lastIndex,
    durable: lastIndex,
    commit: appliedIndex,
    handed: appliedIndex,
    applied: appliedIndex,
    fetching: undefined,
    isReading: false,
    membersStored: hardState !== undefined,
    seq: 0,
    writes: [],
    have: new Map(),
    next: new Map(),
    heardAt: new Map(),
  }
}

/** The effects that the handlers of one step collect. */
interface Draft {
  readonly append: Entry[]
  readonly after: Envelope<Message>[] // sent once all writes so far are durable
  readonly reads: ReadReady[]
  readonly rejected: Rejection[]
  snapshot?: SnapshotMeta
  compactTo?: LogIndex
  install?: SnapshotMeta
  fetch?: SnapshotMeta
}

function step(r: State, input: Input<Message>, now: number): Effects<Message> {
  const out: Draft = { append: [], after: [], reads: [], rejected: [] }
  r.now = now
  if (input.type === 'tick' && now >= r.wakeAt) beat(r, out)
  if (input.type === 'receive') receive(r, input.from, input.message, out)
  if (input.type === 'propose') propose(r, input, out)
  if (input.type === 'read') read(r, input, out)
  if (input.type === 'persisted') persisted(r, input.seq)
  if (input.type === 'applied') r.applied = input.index
  if (input.type === 'snapshotTaken') compact(r, input.snapshot, input.compactTo, out)
  if (input.type === 'snapshotFetched') install(r, input.snapshot, out)
  if (input.type === 'snapshotFetchFailed') r.fetching = undefined // the next offer asks again
  if (input.type === 'entriesRead') takeRead(r, input.entries)
  if (
    input.type === 'changeMembership' ||
    input.type === 'transferLeadership' ||
    input.type === 'requestSnapshot'
  )
    out.rejected.push({ id: input.id, code: 'NOT_SUPPORTED', reason: 'the primary is fixed' })
  if (r.id === r.primary) advance(r)
  return effectsOf(r, out)
}

/** Every message waits for the disk, so the primary sends only entries that it cannot lose. */
function effectsOf(r: State, { append, after, reads, rejected, ...out }: Draft): Effects<Message> {
  const writes = append.length > 0 || out.snapshot !== undefined
  if (writes) r.writes.push({ seq: ++r.seq, last: r.last })
  const isFirst = writes && !r.membersStored
  const hardState = isFirst ? encode(membershipCodec, r.members as Membership) : undefined
  r.membersStored ||= writes
  const batch = {
    seq: r.seq,
    hardState,
    append,
    snapshot: out.snapshot,
    compactTo: out.compactTo,
  }
  const missing = r.last - r.log.length // the newest index that is stored and not in memory
  const asks = missing >= r.first && !r.isReading
  if (asks) r.isReading = true
  const apply = deliver(r)
  return {
    ...noEffects,
    persist: writes ? batch : undefined,
    sendAfterPersist: after,
    apply,
    reads,
    rejected,
    install: out.install,
    fetchSnapshot: out.fetch && { snapshot: out.fetch, from: [r.primary as NodeId] },
    readEntries: asks
      ? [
          {
            id: r.seq,
            first: Math.max(r.first, missing - READ_ENTRIES + 1),
            last: missing,
            bytesMax: READ_ENTRIES * r.limits.commandBytesMax,
          },
        ]
      : [],
  }
}

/** Entries from an index on, within a limit, at least one; none where they are still being read. */
function entriesFrom(r: State, first: LogIndex, last: LogIndex, bytesMax: number): Entry[] {
  const from = first - (r.last - r.log.length) - 1
  if (from < 0) return []
  let bytes = 0
  const all = r.log.slice(from, from + last - first + 1)
  const end = all.findIndex((entry, at) => (bytes += entryBytes(entry)) > bytesMax && at > 0)
  return end < 0 ? all : all.slice(0, end)
}

function deliver(r: State): readonly Entry[] {
  const to = Math.min(r.commit, r.durable)
  if (r.handed > r.applied || to <= r.handed) return []
  const entries = entriesFrom(r, r.handed + 1, to, r.limits.applyBytesMax)
  r.handed += entries.length
  return entries
}

function takeRead(r: State, entries: readonly Entry[] | undefined): void {
  r.isReading = false
  const joins = entries?.at(-1)?.index === r.last - r.log.length
  if (joins) r.log.unshift(...entries.filter(({ index }) => index >= r.first))
}

function persisted(r: State, seq: number): void {
  while ((r.writes[0]?.seq ?? Number.POSITIVE_INFINITY) <= seq) r.durable = r.writes.shift()!.last
}

type Propose = Extract<Input, { type: 'propose' }>

function propose(r: State, { id, commands }: Propose, out: Draft): void {
  if (r.id !== r.primary) {
    out.rejected.push({ id, code: 'NOT_LEADER', reason: 'not the primary', leader: r.primary })
    return
  }
  const uncommitted = r.log.filter(({ index }) => index > r.commit)
  const open = uncommitted.reduce((sum, entry) => sum + entryBytes(entry), 0)
  const more = commands.reduce((sum, { length }) => sum + length, 0)
  if (open + more > r.limits.uncommittedBytesMax) {
    out.rejected.push({ id, code: 'LIMIT_EXCEEDED', reason: 'too much is not committed yet' })
    return
  }
  for (const payload of commands) {
    keep(r, { index: r.last + 1, epoch: EPOCH, kind: 'command', payload }, out)
  }
  for (const peer of r.peers) if (r.have.has(peer)) send(r, peer, out)
}

function keep(r: State, entry: Entry, out: Draft): void {
  r.last = entry.index
  r.log.push(entry)
  out.append.push(entry)
}

/** Streams entries without waiting for responses, or offers a snapshot if they are compacted. */
function send(r: State, to: NodeId, out: Draft): void {
  const next = r.next.get(to) ?? r.last + 1
  if (next < r.first) {
    out.after.push({ to, message: { type: 'offer', snapshot: r.snapshot as SnapshotMeta } })
    return
  }
  const entries = entriesFrom(r, next, r.last, r.limits.messageBytesMax)
  r.next.set(to, next + entries.length)
  out.after.push({ to, message: { type: 'append', commit: r.commit, entries } })
}

/** Each heartbeat resends whatever is unconfirmed. */
function beat(r: State, out: Draft): void {
  r.wakeAt = r.id === r.primary && r.peers.length > 0 ? r.now + BEAT_MS : Number.POSITIVE_INFINITY
  if (r.id !== r.primary) return
  for (const peer of r.peers) {
    r.next.set(peer, (r.have.get(peer) ?? r.last) + 1)
    send(r, peer, out)
  }
}

function receive(r: State, from: NodeId, message: Message, out: Draft): void {
  if (r.id === r.primary) {
    if (message.type === 'have' && r.peers.includes(from)) confirmed(r, from, message.last, out)
    return
  }
  if (from !== r.primary || message.type === 'have') return
  if (message.type === 'append') {
    for (const entry of message.entries) if (entry.index === r.last + 1) keep(r, entry, out)
    r.commit = Math.max(r.commit, Math.min(message.commit, r.last))
  } else if (message.snapshot.index > r.last && message.snapshot.id !== r.fetching) {
    r.fetching = message.snapshot.id
    out.fetch = message.snapshot
  }
  out.after.push({ to: from, message: { type: 'have', last: r.last } })
}

function confirmed(r: State, peer: NodeId, last: LogIndex, out: Draft): void {
  const known = r.have.get(peer)
  r.heardAt.set(peer, r.now)
  if (last > r.last || last < (known ?? 0)) return
  r.have.set(peer, last)
  if (known === undefined || last >= (r.next.get(peer) ?? 0)) r.next.set(peer, last + 1)
  if (last > (known ?? -1) && (r.next.get(peer) as LogIndex) <= r.last) send(r, peer, out)
}

function advance(r: State): void {
  const { voters } = r.members as Membership
  const reached = quorumIndex(voters, (id) => (id === r.id ? r.durable : (r.have.get(id) ?? 0)))
  r.commit = Math.max(r.commit, reached)
}

type Read = Extract<Input, { type: 'read' }>

/** After a restart, any stored entry may have been acknowledged, so reads wait for them all. */
function read(r: State, { id, mode }: Read, out: Draft): void {
  const { primary: leader, applied: index } = r
  if (mode === 'local') out.reads.push({ id, index })
  else if (r.id === leader) out.reads.push({ id, index: Math.max(r.commit, r.lastAtStart) })
  else out.rejected.push({ id, code: 'NOT_LEADER', reason: 'not the primary', leader })
}

function compact(r: State, snapshot: SnapshotMeta, compactTo: LogIndex, out: Draft): void {
  if (snapshot.index <= (r.snapshot?.index ?? 0)) return
  r.snapshot = out.snapshot = snapshot
  r.first = Math.max(r.first, compactTo + 1)
  out.compactTo = compactTo
  r.log = r.log.filter(({ index }) => index >= r.first)
}

function install(r: State, snapshot: SnapshotMeta, out: Draft): void {
  r.fetching = undefined
  if (snapshot.index <= r.last) return
  r.snapshot = out.snapshot = out.install = snapshot
  r.first = snapshot.index + 1
  r.last = r.commit = r.handed = out.compactTo = snapshot.index
  r.log = []
  out.after.push({ to: r.primary as NodeId, message: { type: 'have', last: r.last } })
}

const noMembers: Membership = {
  version: 0,
  voters: [],
  learners: [],
  witnesses: [],
  outgoing: [],
  learnersNext: [],
}

function statusOf(r: State): ConsensusStatus {
  const membership = r.members ?? noMembers
  const isPrimary = r.id === r.primary
  return {
    id: r.id,
    role: isPrimary ? 'leader' : membership.voters.includes(r.id) ? 'follower' : 'learner',
    leader: r.primary,
    epoch: EPOCH,
    commitIndex: r.commit,
    appliedIndex: r.applied,
    firstIndex: r.first,
    lastIndex: r.last,
    membership,
    peers: (isPrimary ? r.peers : []).map((id) => ({
      id,
      state: (r.next.get(id) ?? r.first) < r.first ? 'snapshot' : 'replicate',
      matchIndex: r.have.get(id) ?? 0,
      nextIndex: r.next.get(id) ?? r.last + 1,
      active: r.now - (r.heardAt.get(id) ?? Number.NEGATIVE_INFINITY) < 10 * BEAT_MS,
    })),
  }
}

/** Creates the algorithm, in which the first voter is always the leader. */
export function primary(): ConsensusFactory<Message> {
  return {
    name: 'primary',
    wireVersion: 1,
    format: 1,
    codec,
    create(init): ConsensusCore<Message> {
      const r = start(init)
      return {
        id: r.id,
        get wakeAt() {
          return r.wakeAt
        },
        step: (input, now) => step(r, input, now),
        status: () => statusOf(r),
        appliedPosition: () => ({
          index: r.applied,
          epoch: r.applied === 0 ? 0 : EPOCH,
          membership: r.members ?? noMembers,
        }),
      }
    },
  }
}
