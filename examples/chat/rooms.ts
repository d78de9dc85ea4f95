// One record per room. `this.user` is the end user whom `authenticate` in host.ts has accepted.
import { ApplicationError, defineStore, type KeyCommandContext } from 'quorate'
import { z } from 'zod'

type Message = { from: string; text: string; at: number }
/** `members` has the time until which each member is muted. */
type Room = { owner: string; members: Record<string, number>; messages: Message[] }

function refuse(code: 'FORBIDDEN' | 'TAKEN' | 'MUTED'): never {
  throw new ApplicationError(code.toLowerCase(), { code })
}

const asMember = (room: Room, user = '') => (user in room.members ? room : refuse('FORBIDDEN'))
const asOwner = (room: Room, user?: string) => (user === room.owner ? room : refuse('FORBIDDEN'))

function setMember(context: KeyCommandContext, room: Room, user: string, isMember: boolean): void {
  if (isMember === user in room.members) return
  if (isMember) room.members[user] = 0
  else delete room.members[user]
  context.task('list', [user, isMember ? 1 : -1], { attempts: Infinity })
}

const id = z.string().min(1).max(64)
const count = z.int().nonnegative()
const line = z.string().min(1).max(2000)

export const rooms = defineStore({
  name: 'rooms',
  perKey: { owner: '', members: {}, messages: [] } as Room,
  schemas: { invite: [id], kick: [id], mute: [id, count], post: [line], page: [count.nullable()] },
  internal: ['load'],
  commands: {
    load(room, owner: string, members: string[], messages: Message[]) {
      Object.assign(room, { owner, messages })
      for (const user of [owner, ...members]) setMember(this, room, user, true)
    },
    create(room) {
      if (this.exists) refuse('TAKEN')
      room.owner = this.user ?? refuse('FORBIDDEN')
      setMember(this, room, room.owner, true)
    },
    invite(room, user: string) {
      setMember(this, asOwner(room, this.user), user, true)
    },
    kick(room, user: string) {
      setMember(this, asOwner(room, this.user), user, false)
    },
    mute(room, user: string, ms: number) {
      if (user in asOwner(room, this.user).members) room.members[user] = this.now() + ms
    },
    post(room, text: string) {
      if (asMember(room, this.user).members[this.user!]! > this.now()) refuse('MUTED')
      return room.messages.push({ from: this.user!, text, at: this.now() })
    },
  },
  queries: {
    /** The 50 messages before the index `end`, or the latest 50. */
    page(room, end: number | null) {
      const start = Math.max(0, (end ?? room.messages.length) - 50)
      return { start, messages: asMember(room, this.user).messages.slice(start, end ?? Infinity) }
    },
  },
})

/** The rooms of each user. Joining adds 1 and leaving subtracts 1, so the order of the tasks does not matter. */
export const lists = defineStore({
  name: 'lists',
  perKey: {} as Record<string, number>,
  version: 2,
  migrations: {
    2(list) {
      for (const room in list) list[room] = Number(list[room].isMember)
    },
  },
  internal: ['add'],
  commands: {
    add(list, room: string, change: number) {
      list[room] = (list[room] ?? 0) + change
      if (list[room] === 0) delete list[room]
    },
  },
  queries: {
    rooms(list) {
      if (this.key !== this.user) refuse('FORBIDDEN')
      return Object.keys(list).filter((room) => list[room]! > 0)
    },
  },
})
