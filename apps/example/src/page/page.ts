// Runs in the browser: posts the forms, writes steadily, and refreshes what has `data-live`.
const OFFLINE = 'The app is not running. Start it with npm run example.'
const toast = document.querySelector('output')!
const counter = document.querySelector('#writer')!
const writes = { succeeded: 0, failed: 0 }

function notify(text: string, tone = 'bad'): void {
  toast.textContent = text
  toast.className = text && `toast callout ${tone}`
}

async function submit(event: SubmitEvent): Promise<void> {
  event.preventDefault()
  const { form, formAction } = event.submitter as HTMLButtonElement
  const url = new URL(formAction)
  for (const [name, value] of new FormData(form!)) url.searchParams.set(name, value as string)
  notify('Working…', 'info working')
  const reply = await fetch(url, { method: 'POST' })
  notify(reply.ok ? '' : `Failed: ${await reply.text()}`)
  if (reply.ok) form!.reset()
}

async function refresh(): Promise<void> {
  const html = await (await fetch('/')).text()
  const fresh = new DOMParser().parseFromString(html, 'text/html').querySelectorAll('[data-live]')
  const focused = document.activeElement!.id
  for (const [at, element] of document.querySelectorAll('[data-live]').entries())
    if (!element.isEqualNode(fresh[at]!) && !element.matches(':active'))
      element.replaceWith(fresh[at]!)
  document.getElementById(focused)?.focus({ preventScroll: true })
  if (toast.textContent === OFFLINE) notify('')
}

async function write(): Promise<void> {
  const reply = await fetch('/go/ring', { redirect: 'manual' }).catch(() => undefined)
  writes[reply?.type === 'opaqueredirect' ? 'succeeded' : 'failed']++
  counter.textContent = `${writes.succeeded} succeeded, ${writes.failed} failed`
  setTimeout(() => void write().catch(reportError), 100)
}

document.addEventListener('submit', (event) => void submit(event).catch(() => notify(OFFLINE)))
write().catch(reportError)
while (true) {
  await new Promise((resolve) => setTimeout(resolve, 300))
  await refresh().catch(() => notify(OFFLINE))
}
