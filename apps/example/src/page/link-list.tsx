// The links: a form that adds one, their list, and the way from a link to its hosts.
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { Picture, PlacedLink } from '../picture.ts'
import { colourOf, leaderOf, nameOf, post, type Pointer } from './view.ts'

export function LinkList(props: { picture: Picture } & Pointer): JSX.Element {
  const { picture, link, select, hover } = props
  const [isAdding, setAdding] = useState(false)
  const [failure, setFailure] = useState<string>()

  async function shorten(form: HTMLFormElement): Promise<void> {
    const fields = Object.fromEntries(new FormData(form)) as { name: string; url: string }
    const name = fields.name || crypto.randomUUID().slice(0, 8)
    const query = new URLSearchParams({ name, url: fields.url })
    setAdding(true)
    const reason = await post(`/links?${query}`)
    setAdding(false)
    setFailure(reason)
    if (reason) return
    form.reset()
    select(name)
  }

  return (
    <section class="card">
      <h2>Short links</h2>
      <form
        class="buttons"
        onSubmit={(event) => {
          event.preventDefault()
          shorten(event.currentTarget).catch(reportError)
        }}
      >
        <input name="url" type="url" aria-label="URL" placeholder="https://…" required />
        <input name="name" aria-label="Name" placeholder="Name (optional)" />
        <button class="primary">{isAdding ? 'Adding…' : 'Shorten'}</button>
      </form>
      {failure && (
        <p class="callout bad" role="alert">
          {failure}
        </p>
      )}
      <table class="rows">
        <thead>
          <tr>
            <th>Link</th>
            <th>Shard and hosts</th>
            <th class="number">Clicks</th>
          </tr>
        </thead>
        <tbody>
          {picture.links.map((each) => (
            <tr
              key={each.name}
              class={each === link ? 'chosen' : undefined}
              onPointerEnter={() => hover(each.name)}
              onPointerLeave={() => hover(undefined)}
              onFocusIn={() => select(each.name)}
              onClick={() => select(each.name)}
            >
              <td class="grow">
                <a href={`/go/${each.name}`} target="_blank">
                  /go/{each.name}
                </a>
                <p>{each.url}</p>
              </td>
              <td class="number">
                {nameOf(picture.shards[each.shard]!)} →{' '}
                <Hosts picture={picture} shard={each.shard} />
              </td>
              <td class="number">{each.clicks}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  )
}

/** Key, shard, hosts. */
export function Way(props: { picture: Picture; link: PlacedLink | undefined }): JSX.Element {
  const { picture, link } = props
  if (!link) return <p class="way soft">Point at a link to see its shard and hosts.</p>
  return (
    <p class="way">
      key <code>{link.name}</code> → <b>shard {nameOf(picture.shards[link.shard]!)}</b> → hosts{' '}
      <Hosts picture={picture} shard={link.shard} />
    </p>
  )
}

/** The voters of a shard. The leader is filled. */
function Hosts({ picture, shard }: { picture: Picture; shard: number }): JSX.Element {
  const group = picture.shards[shard]!
  return (
    <>
      {group.voters.map((id) => (
        <b
          key={id}
          class={id === leaderOf(group) ? 'chip' : 'chip hollow'}
          style={colourOf(id)}
          title={group.roles[id]}
        >
          {id}
        </b>
      ))}
    </>
  )
}
