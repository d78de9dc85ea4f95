// A host of the chat, with a port for end users who have a JWT of the application.
import { jwtVerify } from 'jose'
import { openStore, withTasks, type StoreOptions } from 'quorate'
import { lists, rooms } from './rooms.ts'

const hostedRooms = withTasks(rooms, {
  list(user: string, change: number) {
    return this.use(lists).key(user, { idempotencyKey: this.idempotencyKey }).add(this.key, change)
  },
})

/** Serves the pages of `origins` on `port`, and accepts tokens that are signed with `key`. */
export function openChat(port: number, origins: string[], key: Uint8Array, options: StoreOptions) {
  async function authenticate(token: string) {
    const { sub, exp } = (await jwtVerify(token, key).catch(() => undefined))?.payload ?? {}
    return sub && exp ? { user: sub, expiresAt: exp * 1000 } : undefined
  }
  const limits = { bytesPerShardMax: 1_000_000 }
  const stores = [rooms, lists]
  const endUsers = { port, origins, authenticate, limits, stores }
  return openStore({
    ...options,
    stores: [hostedRooms, lists],
    endUsers,
    logUnhandledRejections: true,
  })
}
