// Refuses data that another ring has placed, because requests would look in the wrong shards.
import { members, ring } from './compose.ts'

/** Version 0.4.0 did not store its ring. */
const ORIGINAL = 'members a,b,c; shards 6; replicas 3; fingerprint efb71a4b636283bf'

export const layout = `members ${members.join()}; shards ${ring.shards}; replicas ${ring.replicas}; fingerprint ${ring.fingerprint}`

export function checkRing(data: string, stored = ORIGINAL): void {
  if (stored === layout) return
  throw new Error(`The ring has changed since the links in ${data} were stored.
  stored:     ${stored}
  compose.ts: ${layout}
To start without the links, delete that directory or pass another one with --data.
To keep the links, undo the edit, start with --storage memory, stop the app, and edit again.
Then start with --storage fs or --storage sqlite.`)
}
