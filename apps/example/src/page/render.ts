// Renders the page on the server: the switches, the hosts, the links and the composing code.
import { status, type HostStatus } from '../cluster.ts'
import { members, parts, ring, type Choice } from '../compose.ts'
import { choice, hostParts } from '../deployment.ts'
import type { Link } from '../links.ts'
import { hasQuorum, list } from '../router.ts'

const PARTS = ['consensus', 'storage'] as const
const TONES = { up: 'good', joining: 'warn', down: 'bad' }
const escape = (text: string): string => text.replace(/[&<>"]/g, (c) => `&#${c.charCodeAt(0)};`)

export async function render(source: string): Promise<string> {
  const [hosts, links] = await Promise.all([Promise.all(members.map(status)), list('local')])
  return `<!doctype html><html lang="en"><title>Short links · Quorate</title>
    <meta name="viewport" content="width=device-width"><link rel="icon" href="data:,">
    <link rel="stylesheet" href="/page.css"><script type="module" src="/page.js"></script>
    <main class="page stack">
      <div><h1>Short links</h1><p class="soft">Swap a part or kill a host: the links stay.</p></div>
      <div class="columns">
        <div class="stack">
          <form class="toolbar bar" data-live>${PARTS.map(partSwitch).join('')}</form>
          <p class="callout info">This page keeps clicking /go/ring: <b id="writer"></b></p>
          <form class="hosts" data-live>${hosts.map(hostCard).join('')}</form>
          <p class="callout warn" data-live ${hasQuorum(hosts) ? 'hidden' : ''}>No quorum: restart a host.</p>
          <section class="card">
            <form class="buttons">
              <input name="url" type="url" aria-label="URL" placeholder="https://…" required>
              <input name="name" aria-label="Name" placeholder="Name (optional)">
              <button class="primary" formaction="/links">Shorten</button>
            </form>
            <table class="rows" data-live>
              <thead><tr><th>Link</th><th>Shard</th><th>Clicks</th></tr></thead>
              ${links.map(linkRow).join('')}
            </table>
          </section>
        </div>
        <section class="card">
          <h2 class="bar">How it is composed <code>apps/example/src/compose.ts</code></h2>
          <pre id="code" tabindex="0" data-live>${escape(source).replace(/.+/g, codeLine)}</pre>
        </section>
      </div>
      <output></output>
    </main>`
}

function partSwitch(part: keyof Choice): string {
  const button = (name: string): string => `<button id="${name}" formaction="/swap?${part}=${name}"
    aria-pressed="${name === choice[part]}">${name}</button>`
  return `<div class="buttons" role="group" aria-label="${part}">
    <b>Swap ${part}</b><div class="segments">${Object.keys(parts[part]).map(button).join('')}</div>
  </div>`
}

function hostCard({ id, state, replicas }: HostStatus): string {
  const { holds } = ring.shardsOf(id)
  const row = ({ algorithm, role }: HostStatus['replicas'][number], at: number): string =>
    `<li>Shard ${holds[at]}: <b>${algorithm}</b> ${role === 'leader' ? role : ''}</li>`
  const action = state === 'down' ? 'Restart' : 'Kill'
  return `<section class="card" aria-label="Host ${id}">
    <h2 class="bar">Host ${id} <span class="badge ${TONES[state]}">${state}</span></h2>
    <button id="${id}" formaction="/${action.toLowerCase()}/${id}">${action}</button>
    <p>Storage: <b>${hostParts[id]!.storage}</b></p><ul class="soft">${replicas.map(row).join('')}</ul>
  </section>`
}

function linkRow({ name, url, clicks }: Link): string {
  const path = escape(`/go/${name}`)
  return `<tr>
    <td class="grow"><a id="${path}" href="${path}" target="_blank">${path}</a><p>${escape(url)}</p></td>
    <td class="number">${ring.shardOf(name)}</td><td class="number">${clicks}</td>
  </tr>`
}

function codeLine(line: string): string {
  const isChosen = PARTS.some((part) => line.trim().startsWith(`${choice[part]}:`))
  return isChosen ? `<mark class="good"><b>${line}</b></mark>` : line
}
