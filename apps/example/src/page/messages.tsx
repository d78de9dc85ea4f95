// The line of messages: the running and waiting actions, the last failure, and shards without a quorum.
import type { JSX } from 'preact'
import type { Picture } from '../picture.ts'
import { nameOf } from './view.ts'

interface MessagesProps {
  picture: Picture
  failure: string | undefined
  dismiss: () => void
}

export function Messages({ picture, failure, dismiss }: MessagesProps): JSX.Element {
  const { actions, shards, map } = picture
  const running = actions.filter(({ isWaiting }) => !isWaiting)
  const waiting = actions.filter(({ isWaiting }) => isWaiting)
  const lost = shards.filter(({ hasQuorum }) => !hasQuorum).map((each) => `shard ${nameOf(each)}`)
  if (!map.hasQuorum) lost.push('the shard map')
  return (
    <div class="messages" role="status">
      {actions.length === 0 && <p class="soft">No action is running.</p>}
      {running.map(({ text }, at) => (
        <p key={at} class="callout info working">
          {text}…
        </p>
      ))}
      {waiting.length > 0 && (
        <p class="callout warn">
          <b>Waiting:</b> {waiting.map(({ text }) => text).join(' → ')}
        </p>
      )}
      {failure && (
        <p class="callout bad">
          {failure}{' '}
          <button class="link" onClick={dismiss}>
            Close
          </button>
        </p>
      )}
      {lost.length > 0 && (
        <p class="callout bad" role="alert">
          <b>No quorum:</b> {lost.join(', ')}. Restart a host.
        </p>
      )}
    </div>
  )
}
