// The console's icons: strokes on a grid of 24 units, in the colour of the text.
import type { JSX } from 'preact'

const PATHS = {
  overview: 'M3 13h4l3-8 4 14 3-6h4',
  hosts: 'M4 4h16v6H4zM4 14h16v6H4zM8 7h.1M8 17h.1',
  shards: 'M4 4h6v6H4zM14 4h6v6h-6zM4 14h6v6H4zM14 14h6v6h-6z',
  keys: 'M11 12a4 4 0 1 1-8 0 4 4 0 0 1 8 0h10v4M17 12v3',
  stores: 'M12 3l8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5 8-4.5M12 12v9',
  topics: 'M4 6h16M4 12h16M4 18h9',
  blobs: 'M6 3h8l5 5v13H6zM13 3v6h6',
  locks: 'M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4',
  seats: 'M7 12V4h10v8M4 10v7h16v-7M4 13h16M7 17v4M17 17v4',
  lab: 'M8 3h8M10 3v7L4 21h16l-6-11V3M7 16h10',
}

/** The name of an icon. */
export type IconName = keyof typeof PATHS

export function Icon({ name }: { name: IconName }): JSX.Element {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  )
}

/** Two of three: a quorum. */
export function Logo(): JSX.Element {
  return (
    <svg class="logo" viewBox="0 0 24 24" aria-hidden="true">
      <circle cx="12" cy="6" r="5" />
      <circle cx="5.5" cy="18" r="5" />
      <circle cx="18.5" cy="18" r="5" opacity="0.4" />
    </svg>
  )
}
