// Runs the jobs of several users on a few slots (ADR 75). A free slot goes to the user with the fewest running jobs,
// and in turn among equals, so one user's backlog does not delay the others.

interface Jobs {
  running: number
  readonly waiting: (() => void)[]
}

/** A queue in which users take turns. Its callers must limit the number of waiting jobs. */
export class FairQueue {
  readonly #slotsPerUser: number
  /** The user whose job ended last comes last. */
  readonly #users = new Map<string | undefined, Jobs>()
  #free: number

  /** Runs `slots` jobs at a time, at most `slotsPerUser` of them for one user. */
  constructor(slots: number, slotsPerUser: number = slots) {
    this.#free = slots
    this.#slotsPerUser = slotsPerUser
  }

  /** Runs a job in its turn. The jobs of one user start in order. */
  async run<T>(user: string | undefined, job: () => Promise<T> | T): Promise<T> {
    const jobs = this.#users.get(user) ?? { running: 0, waiting: [] }
    this.#users.set(user, jobs)
    await new Promise<void>((start) => {
      jobs.waiting.push(start)
      this.#startNext()
    })
    try {
      return await job()
    } finally {
      this.#free++
      this.#users.delete(user)
      if (--jobs.running + jobs.waiting.length > 0) this.#users.set(user, jobs)
      this.#startNext()
    }
  }

  #startNext(): void {
    if (this.#free === 0) return
    let next: Jobs | undefined
    for (const jobs of this.#users.values())
      if (jobs.waiting.length > 0 && jobs.running < (next?.running ?? this.#slotsPerUser))
        next = jobs
    if (next === undefined) return
    this.#free--
    next.running++
    next.waiting.shift()?.()
  }
}
