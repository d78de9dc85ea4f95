// Places three orders on one host. The mock provider loses its first response to each request.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { memoryStorage } from '@quorate/storage-memory'
import { openShop } from './host.ts'
import { orders } from './orders.ts'
import { stock } from './stock.ts'

/** What the provider has done, by idempotency key. */
const effects = new Map<unknown, string>()
await using provider = createServer((request, response) => {
  json(request)
    .then((body) => {
      const { order, cents = 0 } = body as { order: string; cents?: number }
      if (cents > 1_000) return response.writeHead(402).end()
      const key = request.headers['idempotency-key']
      const isRetry = effects.has(key)
      effects.set(key, `${request.url} ${order}`)
      if (isRetry && request.url === '/email') provider.emit('mailed')
      return response.writeHead(isRetry ? 200 : 504).end()
    })
    .catch(() => response.writeHead(400).end())
})
await once(provider.listen(0, '127.0.0.1'), 'listening')
const mailed = once(provider, 'mailed')

const services = `http://127.0.0.1:${(provider.address() as AddressInfo).port}`
await using host = await openShop(services, { storage: memoryStorage(), shards: 1 })
const client = host.use(orders)
await host.use(stock).key('tea').restock(5)

for (const [id, quantity] of Object.entries({ small: 2, large: 3, huge: 9 })) {
  await client
    .key(id)
    .place({ sku: 'tea', quantity, email: 'ada@example.com', cents: quantity * 400 })
  for await (const { status } of client.watch.key(id).order()) {
    if (status === 'reserving' || status === 'charging') continue
    console.log(`${id}: ${status}`)
    break
  }
}
for await (const { available, sold, held } of host.use(stock).watch.key('tea').level()) {
  if (held > 0) continue
  console.log(`tea: ${sold} sold, ${available} available`)
  break
}
await mailed
console.log(`provider: ${[...effects.values()].join(', ')}`)
