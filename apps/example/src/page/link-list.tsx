// The links: a form that adds one, their list, and the way from a link to its hosts.
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { Picture, PlacedLink } from '../picture.ts'
import { useActions } from './use-actions.ts'
import { colourOf, leaderOf, nameOf, type Pointer } from './view.ts'

const reveal = (element: Element | null): void => element?.scrollIntoView({ block: 'nearest' })

export function LinkList(props: { picture: Picture; isOffline: boolean } & Pointer): JSX.Element {
  const { picture, isOffline, link, select, hover } = props
  const { act, isBusy, failure } = useActions(isOffline)
  const [created, setCreated] = useState<string>()

  function shorten(form: HTMLFormElement): void {
    const fields = Object.fromEntries(new FormData(form)) as { name: string; url: string }
    setCreated(undefined)
    act(`/links?${new URLSearchParams(fields)}`, (address) => {
      form.reset()
      setCreated(address)
      select(address.split('/').at(-1)!)
    })
  }

  return (
    <section class="card">
      <h2>Short links</h2>
      <form
        class="buttons"
        onSubmit={(event) => {
          event.preventDefault()
          shorten(event.currentTarget)
        }}
      >
        <input id="url" name="url" type="url" aria-label="URL" placeholder="https://…" required />
        <input name="name" aria-label="Name" placeholder="Name (optional)" />
        <button class="primary">{isBusy ? 'Adding…' : 'Shorten'}</button>
      </form>
      {created && (
        <p class="callout good" role="status" ref={reveal}>
          Your short link:{' '}
          <a href={created} target="_blank">
            {created}
          </a>
        </p>
      )}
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
