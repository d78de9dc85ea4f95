// Lets a test choose the order of concurrent calls.

/** Holds calls back until it is opened. */
export class Gate {
  waiting = 0
  open: () => void = () => {}
  readonly #opened = new Promise<void>((resolve) => (this.open = resolve))

  pass(): Promise<void> {
    this.waiting++
    return this.#opened
  }
}
