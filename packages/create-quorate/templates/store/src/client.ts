// `npm run client`: holds a seat from another process, and watches until the hold expires.
import { connectStore } from 'quorate'
import type { seats } from './seats.ts'

const { HOSTS = 'ws://127.0.0.1:7401,ws://127.0.0.1:7402,ws://127.0.0.1:7403' } = process.env
const [seat = '12A', guest = 'Ada'] = process.argv.slice(2)

async function main(): Promise<void> {
  await using client = await connectStore<typeof seats>('seats', HOSTS.split(','))
  await client.key(seat).hold(guest, 5_000)
  for await (const claim of client.watch.key(seat).claim()) {
    console.log(seat, claim ?? 'is free again')
    if (claim === undefined) break
  }
}

main().catch((error: Error) => {
  console.error(error.message)
  process.exitCode = 1
})
