// The form controls that the panels of the page share.
import type { ComponentChildren, JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { Command } from '../engine/commands.ts'
import { TEXT_MAX } from '../engine/commands.ts'
import type { LabState } from '../engine/lab.ts'

/** The properties of a panel that issues commands. */
export interface ActProps {
  readonly state: LabState
  /** Issues a command, and shows `done` if it was accepted. */
  readonly act: (command: Command, done: string) => void
}

/** A click handler that ignores the second click of a double click, which would undo or repeat the first. */
export function singleClick(action: () => void): (event: MouseEvent) => void {
  return ({ detail }) => {
    if (detail <= 1) action()
  }
}

interface FieldProps<T> {
  readonly label: string
  readonly value: T
  readonly set: (value: T) => void
}

/** A list; `options` has the text of each value. */
export function Select<T extends string>({
  label,
  value,
  set,
  options,
}: FieldProps<T> & { readonly options: Readonly<Record<string, string>> }): JSX.Element {
  return (
    <label>
      {label}
      <select value={value} onChange={({ currentTarget }) => set(currentTarget.value as T)}>
        {Object.entries(options).map(([name, text]) => (
          <option key={name} value={name}>
            {text}
          </option>
        ))}
      </select>
    </label>
  )
}

/** A chosen host. After a swap to fewer hosts, it is one that the store has. */
export function useHost({ hosts }: LabState, first: string): [string, (host: string) => void] {
  const [host, setHost] = useState(first)
  return [hosts.some(({ id }) => id === host) ? host : (hosts.at(-1)?.id ?? first), setHost]
}

/** A list of the hosts. */
export function HostSelect({
  state,
  ...field
}: FieldProps<string> & { readonly state: LabState }): JSX.Element {
  return <Select {...field} options={Object.fromEntries(state.hosts.map(({ id }) => [id, id]))} />
}

/** A field for a key or a value. */
export function Text({ label, value, set }: FieldProps<string>): JSX.Element {
  return (
    <label>
      {label}
      <input
        value={value}
        maxLength={TEXT_MAX}
        onInput={({ currentTarget }) => set(currentTarget.value)}
      />
    </label>
  )
}

/** A row of fields. */
export function Form({
  submit,
  children,
}: {
  submit: () => void
  children: ComponentChildren
}): JSX.Element {
  return (
    <form
      class="fields"
      onSubmit={(event) => {
        event.preventDefault()
        submit()
      }}
    >
      {children}
    </form>
  )
}

/** A part that is rendered only while it is open. */
export function Foldable({
  title,
  children,
}: {
  title: string
  children: ComponentChildren
}): JSX.Element {
  const [isOpen, setOpen] = useState(false)
  return (
    <details class="foldable" onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>{title}</summary>
      {isOpen && children}
    </details>
  )
}
