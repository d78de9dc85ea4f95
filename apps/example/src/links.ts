// The application: the state of one shard, and the commands that change it.
// Nothing here depends on the consensus algorithm or the storage.
import { QuorateError } from '@quorate/core'

export type Link = { name: string; url: string; clicks: number }
type Links = Record<string, Link>

export const initial: Links = {}

export const commands = {
  /** Returns `false` if the name is taken. */
  add(links: Links, link: Link): boolean {
    if (links[link.name]) return false
    links[link.name] = link
    return true
  },
  /** Counts a click and returns the target, if the link exists. */
  click(links: Links, name: string): string | undefined {
    const link = links[name]
    if (link) link.clicks++
    return link?.url
  },
}

/** Validates user input, and makes a link of it. */
export function newLink(name: string, target: string): Link {
  const url = URL.canParse(target) ? new URL(target).href : ''
  if (!/^https?:.{1,2000}$/.test(url))
    throw new QuorateError('INVALID_ARGUMENT', 'the URL must be HTTP(S), up to 2,000 characters')
  if (!/^[\w-]{1,32}$/.test(name))
    throw new QuorateError('INVALID_ARGUMENT', 'the name must be 1 to 32 of A-Z a-z 0-9 _ -')
  return { name, url, clicks: 0 }
}

export const samples: Link[] = [
  newLink('raft', 'https://en.wikipedia.org/wiki/Raft_(algorithm)'),
  newLink('paxos', 'https://en.wikipedia.org/wiki/Paxos_(computer_science)'),
  newLink('ring', 'https://en.wikipedia.org/wiki/Consistent_hashing'),
]
