// Serves the chat with two sample rooms, until it is interrupted.
import { once } from 'node:events'
import { rooms } from './rooms.ts'
import { startSite } from './site.ts'

const [port = '7700'] = process.argv.slice(2)
if (!/^\d+$/.test(port)) {
  console.error('Usage: npm run example -- chat [PORT]')
  process.exit(2)
}

await using site = await startSite(Number(port))
const welcome = { from: 'ada', text: 'Open this page as bob in a second window.', at: Date.now() }
await site.host.use(rooms).key('lobby').load('ada', ['bob'], [welcome])
await site.host.use(rooms).key('notes').load('ada', [], [])
console.log(`Chat as ${site.origin}/?user=ada and ${site.origin}/?user=bob`)
await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
