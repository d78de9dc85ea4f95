// The small building blocks that all pages of the console use.
import type { ComponentChildren, JSX } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'

interface Titled {
  readonly title: string
  readonly children?: ComponentChildren
}

/** The colour of a state. It always comes with a word. */
export type Tone = 'good' | 'warn' | 'bad' | 'info'

export function Badge({
  tone,
  children,
}: {
  tone: Tone
  children: ComponentChildren
}): JSX.Element {
  return <span class={`badge ${tone}`}>{children}</span>
}

export function Card({
  title,
  aside,
  children,
}: Titled & { aside?: ComponentChildren }): JSX.Element {
  return (
    <section class="card">
      <div class="bar">
        <h2>{title}</h2>
        {aside}
      </div>
      {children}
    </section>
  )
}

/** Illustrates a share that is also given as text. */
export function Meter({ share, tone }: { share: number; tone?: Tone }): JSX.Element {
  return (
    <span class={`meter ${tone ?? (share >= 0.95 ? 'bad' : share >= 0.8 ? 'warn' : 'info')}`}>
      <span style={{ width: `${Math.min(100, 100 * share)}%` }} />
    </span>
  )
}

/** Text in which backticks enclose code. */
export function Prose({ text }: { text: string }): JSX.Element {
  return (
    <>{text.split('`').map((part, at) => (at % 2 === 1 ? <code key={at}>{part}</code> : part))}</>
  )
}

export function Empty({ title, hint, children }: Titled & { hint: string }): JSX.Element {
  return (
    <div class="empty">
      <b>{title}</b>
      <p>
        <Prose text={hint} />
      </p>
      {children}
    </div>
  )
}

export function Alert({ children }: { children: ComponentChildren }): JSX.Element {
  return (
    <div class="callout bad" role="alert">
      {children}
    </div>
  )
}

interface SegmentsProps {
  readonly label: string
  readonly options: Readonly<Record<string, string>>
  readonly value: string
  readonly disabled?: boolean
  readonly set: (value: string) => void
}

/** A choice among a few options. */
export function Segments({
  label,
  options,
  value,
  disabled = false,
  set,
}: SegmentsProps): JSX.Element {
  return (
    <div class="segments" role="group" aria-label={label}>
      {Object.entries(options).map(([name, text]) => (
        <button
          key={name}
          type="button"
          aria-pressed={name === value}
          aria-disabled={disabled}
          onClick={() => name !== value && set(name)}
        >
          {text}
        </button>
      ))}
    </div>
  )
}

/** A column's title, its cells, and their classes: `number`, `grow`, or `minor` to hide it on a phone. */
export type Column<Row> = readonly [
  title: string,
  cell: (row: Row) => ComponentChildren,
  style?: string,
]

/** The rows of a table, and how to show them. */
export interface TableProps<Row> {
  readonly columns: readonly Column<Row>[]
  readonly rows: readonly Row[]
  readonly idOf: (row: Row) => string | number
}

export function Table<Row>({ columns, rows, idOf }: TableProps<Row>): JSX.Element {
  return (
    <table class="rows">
      <thead>
        <tr>
          {columns.map(([title, , style]) => (
            <th key={title} class={style}>
              {title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr key={idOf(row)}>
            {columns.map(([title, cell, style]) => (
              <td key={title} class={style}>
                {cell(row)}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  )
}

/** Nothing if there is only one page. */
export function Pager({
  page,
  hasNext,
  go,
}: {
  page: number
  hasNext: boolean
  go: (page: number) => void
}): JSX.Element | null {
  if (page === 0 && !hasNext) return null
  return (
    <div class="buttons" data-repeats>
      <button disabled={page === 0} onClick={() => go(page - 1)}>
        Previous
      </button>
      <span class="soft">Page {page + 1}</span>
      <button disabled={!hasNext} onClick={() => go(page + 1)}>
        Next
      </button>
    </div>
  )
}

/** A modal dialog, open while it is rendered. */
export function Dialog({ title, close, children }: Titled & { close: () => void }): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => {
    const element = dialog.current
    element?.showModal()
    // Closing returns the focus to where it was.
    return () => element?.close()
  }, [])
  return (
    <dialog ref={dialog} aria-label={title} onCancel={close}>
      <h2>{title}</h2>
      {children}
    </dialog>
  )
}
