// The hall of the demo's custom store, which the store and its page share.

export const SEATS_STORE = 'sample-shows'
/** The key of the record that the page displays. */
export const SHOW = 'tonight'
export const HOLD_MS = 30_000

/** The names of the seats, row by row. */
export const SEATS: readonly string[] = ['A', 'B', 'C', 'D', 'E', 'F'].flatMap((row) =>
  Array.from({ length: 8 }, (_, at) => `${row}${at + 1}`),
)

/** A seat that is held until `untilMs`, or booked if that is absent. */
export interface Claim {
  guest: string
  untilMs?: number
}

/** The seats that are not free, by name. */
export type Claims = Record<string, Claim>
