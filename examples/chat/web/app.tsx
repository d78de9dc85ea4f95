// The page imports only the types of the stores, so their commands and schemas stay on the hosts.
import { connectStore } from 'quorate'
import { useState } from 'react'
import { createRoot } from 'react-dom/client'
import type { lists, rooms } from '../rooms.ts'
import { useWatch } from './use-watch.ts'

const { user = '', hosts = '' } = document.body.dataset
const token = async () => (await fetch(`/token?user=${user}`)).text()
const chat = await connectStore<typeof rooms>('rooms', hosts.split(','), { token })
const mine = await connectStore<typeof lists>('lists', hosts.split(','), { token })

function Room({ id }: { id: string }) {
  const [end, setEnd] = useState<number | null>(null)
  const [page, error] = useWatch((signal) => chat.watch.key(id, { signal }).page(end), [id, end])
  const [problem, setProblem] = useState<Error>()
  async function post(text: string) {
    setProblem(undefined)
    await chat.key(id).post(text).catch(setProblem)
  }
  const items = page?.messages.map(({ from, text }, at) => <li key={at}>{`${from}: ${text}`}</li>)
  return (
    <form action={(form) => post(form.get('text') as string)}>
      <input
        type="button"
        value="Older"
        hidden={!page?.start}
        onClick={() => setEnd(page!.start)}
      />
      <ol>{items?.toReversed()}</ol>
      <input type="button" value="Latest" hidden={end === null} onClick={() => setEnd(null)} />
      <input name="text" aria-label="Message" placeholder={`Write as ${user}`} required />
      <p role="alert">{(error ?? problem)?.message}</p>
    </form>
  )
}

function App() {
  const [ids = []] = useWatch((signal) => mine.watch.key(user, { signal }).rooms(), [])
  const [chosen, choose] = useState('')
  const id = ids.includes(chosen) ? chosen : ids[0]
  const options = ids.map((room) => <option key={room}>{room}</option>)
  return (
    <>
      <select aria-label="Room" value={id} onChange={(event) => choose(event.target.value)}>
        {options}
      </select>
      {id ? <Room key={id} id={id} /> : <p>You are in no room.</p>}
    </>
  )
}

createRoot(document.querySelector('main')!).render(<App />)
