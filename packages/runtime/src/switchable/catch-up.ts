// Brings a replica's log up to the seal of an era that has begun without it. Any replica of that era can
// be the donor, so this needs no leader.
//
// The new core must not do this work (rule 4). Example: A and B have committed entries 3 and 4, which C
// lacks. C's log still names C as the only voter. A core on that log would elect itself, and overwrite
// both entries.
import { noEffects } from '@quorate/core'
import type { CallId, Effects, Entry, LogIndex, NodeId, SnapshotMeta } from '@quorate/core'
import { storeCommitted } from './enter.ts'
import type { Entries, Fetch, Offer } from './messages.ts'
import type { SwitchState, Transition } from './state.ts'
import { epochAt } from './stored-log.ts'

/** The time of the next request. It waits for the disk, so that unwritten entries do not pile up. */
export function fetchAt(r: SwitchState, { askAt, fetching, donors }: Transition): number {
  const isBusy = fetching !== undefined || r.durableSeq < r.seq
  return r.target === undefined || isBusy || donors.length === 0 ? Infinity : askAt
}

/** Asks the donors in turn, until one responds. */
export function sendFetch(r: SwitchState, transition: Transition): Effects {
  const donor = transition.donors.shift() as NodeId
  transition.donors.push(donor)
  transition.askAt = r.now + r.timeoutMs
  return r.send(donor, {
    swapType: 'fetch',
    first: firstMissing(r, transition),
    needsSnapshot: r.lacksEntries,
    failedId: transition.failedId ?? '',
  })
}

/** The donor's side: reads the entries if its log still has them, and otherwise offers a snapshot. */
export function handleFetch(r: SwitchState, from: NodeId, m: Fetch): Effects {
  const { firstIndex, faulty, snapshot } = r.log
  if (m.first > r.era.index || r.lacksEntries) return noEffects
  if (m.needsSnapshot || m.first < firstIndex || faulty.some(({ last }) => last >= m.first)) {
    const fits = snapshot !== undefined && snapshot.index >= m.first
    const offer = fits ? r.send(from, { swapType: 'offer', snapshot }) : noEffects
    return { ...offer, takeSnapshot: r.applied >= m.first && (!fits || snapshot.id === m.failedId) }
  }
  r.readers ??= new Map()
  if ([...r.readers.values()].some(({ peer }) => peer === from)) return noEffects
  const id = --r.lastId
  r.readers.set(id, { peer: from, era: r.era.number })
  return {
    ...noEffects,
    readEntries: [
      { id, first: m.first, last: r.era.index, bytesMax: r.init.limits.messageBytesMax },
    ],
  }
}

export function sendEntries(r: SwitchState, id: CallId, entries: readonly Entry[] = []): Effects {
  const reader = r.readers?.get(id)
  r.readers?.delete(id)
  if (reader?.era !== r.latest.number || entries[0] === undefined) return noEffects
  return r.send(reader.peer, { swapType: 'entries', prevIndex: entries[0].index - 1, entries })
}

export function handleEntries(
  r: SwitchState,
  transition: Transition,
  from: NodeId,
  { prevIndex, entries }: Entries,
): Effects {
  const lastIndex = prevIndex + entries.length
  if (transition.fetching !== undefined || r.lacksEntries) return noEffects
  if (prevIndex !== transition.committed.index || lastIndex > r.latest.index) return noEffects
  r.mark('swap/catch-up/entries')
  continueWith(r, transition, from)
  // Only a conflict removes entries. A quorum may have counted the others.
  const at = entries.findIndex(({ index, epoch }) => epochAt(r.log, index) !== epoch)
  const append = at < 0 ? [] : entries.slice(at)
  const truncateFrom = at >= 0 && prevIndex + at < r.log.lastIndex ? prevIndex + at + 1 : undefined
  return {
    ...noEffects,
    persist: storeCommitted(r, lastIndex, { truncateFrom, append }),
    statusChanged: true,
  }
}

export function handleOffer(
  r: SwitchState,
  transition: Transition,
  from: NodeId,
  { snapshot }: Offer,
): Effects {
  if (snapshot.index < firstMissing(r, transition) || transition.fetching !== undefined)
    return noEffects
  transition.fetching = snapshot
  return { ...noEffects, fetchSnapshot: { snapshot, from: [from] } }
}

/** A streamed snapshot has the position of the offer, but another ID. */
export function snapshotFetched(
  r: SwitchState,
  transition: Transition,
  snapshot: SnapshotMeta,
): Effects {
  if (snapshot.index !== transition.fetching?.index) return noEffects
  r.mark('swap/catch-up/snapshot')
  transition.fetching = undefined
  transition.askAt = r.now
  r.applying = snapshot.index
  const { index } = transition.committed
  const keepsRest =
    snapshot.index < r.latest.index && epochAt(r.log, snapshot.index) === snapshot.epoch
  const truncateFrom = keepsRest || index === r.log.lastIndex ? undefined : index + 1
  const persist = storeCommitted(r, snapshot.index, {
    truncateFrom,
    snapshot,
    compactTo: snapshot.index,
    append: [],
  })
  return { ...noEffects, persist, install: snapshot, statusChanged: true }
}

export function snapshotFetchFailed(transition: Transition, snapshot: SnapshotMeta): Effects {
  if (snapshot.id !== transition.fetching?.id) return noEffects
  transition.fetching = undefined
  transition.failedId = snapshot.id
  return noEffects
}

/** The state machine may be ahead of a damaged log, but not beyond the seal. */
function firstMissing(r: SwitchState, { committed }: Transition): LogIndex {
  return r.lacksEntries ? r.latest.index : committed.index + 1
}

function continueWith(r: SwitchState, transition: Transition, donor: NodeId): void {
  transition.donors.sort((a, b) => Number(b === donor) - Number(a === donor))
  transition.askAt = r.now
}
