// A lesson as a page: a question, what then happens on a real store, why, and the lines that decide. The
// next step comes when the reader asks for it.
import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { World } from '../engine/world.ts'
import { engines } from '../lessons/engines.ts'
import type { Answer, AnyLesson, Step } from '../lessons/lesson.ts'
import { SEED, play } from '../lessons/run.ts'
import { writeScene } from './address.ts'
import { Branch, WithoutRule } from './experiments.tsx'
import type { Moment } from './lesson-scene.tsx'
import { LessonScene, momentOf } from './lesson-scene.tsx'
import { usePlayback } from './playback.tsx'
import type { Outcome } from './progress.ts'
import { replay, saveProgress, savedProgress, startAgain } from './progress.ts'
import type { Language, Words } from './words.ts'
import { WORDS } from './words.ts'

interface PageProps {
  readonly lesson: AnyLesson
  readonly language: Language
}

/** The page. */
export function LessonPage({ lesson, language }: PageProps): JSX.Element {
  const words = WORDS[language]
  const [moment, setMoment] = useState<Moment>()
  const [problem, setProblem] = useState('')
  /** How many steps the reader has come to. */
  const [count, setCount] = useState(savedProgress().count)
  const [restored, setRestored] = useState<readonly Outcome[]>([])
  const [isOver, setOver] = useState(false)
  useEffect(() => {
    const open = async (): Promise<void> => {
      const world = await lesson.open(engines, SEED)
      const outcomes = await replay(lesson, world)
      setRestored(outcomes)
      setOver(outcomes.length === lesson.steps.length)
      setMoment(momentOf(world))
    }
    open().catch((error: unknown) => setProblem(String(error)))
  }, [])
  const advanceTo = (number: number): void => {
    saveProgress({ count: number })
    setCount(number)
  }
  return (
    <main class="lesson" data-step={count}>
      {lesson.problem.map((text) => (
        <p key={text}>{text}</p>
      ))}
      {problem !== '' && <p role="alert">{problem}</p>}
      {moment !== undefined &&
        lesson.steps
          .slice(0, count)
          .map((step, at) => (
            <StepView
              key={step.title}
              lesson={lesson}
              words={words}
              step={step}
              number={at + 1}
              moment={moment}
              restored={restored[at]}
              isCurrent={at === count - 1}
              show={() => setMoment(momentOf(moment.world))}
              next={at + 1 < lesson.steps.length ? () => advanceTo(at + 2) : undefined}
              finish={() => setOver(at + 1 === lesson.steps.length)}
            />
          ))}
      {isOver && moment !== undefined && (
        <>
          <WithoutRule lesson={lesson} words={words} />
          <End lesson={lesson} language={language} world={moment.world} />
        </>
      )}
      {count > 1 && (
        <p>
          <button type="button" onClick={startAgain}>
            {words.startAgain}
          </button>
        </p>
      )}
      <section class="card" aria-labelledby="papers">
        <h2 id="papers">{words.papers}</h2>
        <ul class="papers" lang="en">
          {lesson.papers.map(({ title, source, url }) => (
            <li key={url}>
              <a href={url}>{title}</a>. {source}.
            </li>
          ))}
        </ul>
      </section>
    </main>
  )
}

interface StepProps {
  readonly lesson: AnyLesson
  readonly words: Words
  readonly step: Step
  readonly number: number
  readonly moment: Moment
  /** Given if the reader answered this step before the page was loaded. */
  readonly restored: Outcome | undefined
  readonly isCurrent: boolean
  /** Draws the store as it is now. */
  readonly show: () => void
  /** Goes to the next step; `undefined` at the last one. */
  readonly next: (() => void) | undefined
  readonly finish: () => void
}

function StepView({
  lesson,
  words,
  step,
  number,
  moment,
  restored,
  isCurrent,
  show,
  next,
  finish,
}: StepProps): JSX.Element {
  const [chosen, setChosen] = useState(restored?.chosen)
  const [after, setAfter] = useState(restored?.after)
  const playback = usePlayback()
  const heading = useRef<HTMLHeadingElement>(null)
  useEffect(() => {
    if (number > 1) heading.current?.focus()
  }, [])

  const choose = (answer: Answer): void => {
    if (chosen !== undefined) return
    setChosen(answer)
    saveProgress({ answers: [...savedProgress().answers, step.answers.indexOf(answer)] })
    playback
      .run(lesson.speed, show, (pause) => play(moment.world, [step], pause))
      .then(
        (start) => {
          setAfter(step.after(moment.world.state(), start))
          show()
          finish()
        },
        (error: unknown) => setAfter([String(error)]),
      )
  }
  return (
    <section class="card" aria-labelledby={`step-${number}`} data-over={after !== undefined}>
      <h2 id={`step-${number}`} ref={heading} tabIndex={-1}>
        {number}. {step.title}
      </h2>
      {step.before.map((text) => (
        <p key={text}>{text}</p>
      ))}
      <fieldset class="question">
        <legend>{step.question}</legend>
        {step.answers.map((answer) => (
          <button
            key={answer.text}
            type="button"
            aria-disabled={chosen !== undefined}
            class={chosen === undefined ? '' : answer.isRight ? 'right' : 'other'}
            aria-pressed={answer === chosen}
            onClick={() => choose(answer)}
          >
            {answer.text}
          </button>
        ))}
      </fieldset>
      {isCurrent && (
        <LessonScene lesson={lesson} moment={moment} playback={playback} words={words} />
      )}
      <div role="status">
        {after !== undefined && <b>{chosen?.isRight === true ? words.right : words.wrong}</b>}
        {after?.map((text) => (
          <p key={text}>{text}</p>
        ))}
      </div>
      {after !== undefined && (
        <>
          <figure class="excerpt">
            <figcaption>
              {words.lines} <code>{step.code.file}</code>
            </figcaption>
            <pre tabIndex={0}>
              <code>{outdent(step.code.text)}</code>
            </pre>
            <p>
              {step.code.meaning
                .split('`')
                .map((part, at) => (at % 2 === 1 ? <code key={at}>{part}</code> : part))}
            </p>
          </figure>
          {lesson.whatIfs
            .filter(({ afterStep }) => afterStep === number)
            .map((whatIf) => (
              <Branch key={whatIf.question} lesson={lesson} words={words} whatIf={whatIf} />
            ))}
          {isCurrent && next !== undefined && (
            <button type="button" class="primary" onClick={next}>
              {words.next}
            </button>
          )}
        </>
      )}
    </section>
  )
}

/** Lines without the indentation that all of them have: a telephone has no room for it. */
function outdent(text: string): string {
  const lines = text.split('\n')
  const least = Math.min(...lines.map((line) => line.search(/\S/)))
  return lines.map((line) => line.slice(least)).join('\n')
}

function End({ lesson, language, world }: PageProps & { world: World }): JSX.Element {
  const { end, open } = WORDS[language]
  const { page, text } = lesson.next
  const next = page === './' ? page : `${page}${language === 'en' ? '' : `.${language}`}.html`
  const { settings, script = [], nowMs: atMs } = world
  return (
    <section class="card" aria-labelledby="end">
      <h2 id="end">{end}</h2>
      {settings && (
        <p>
          <a href={`./${writeScene({ settings, script, atMs, compare: 'none' })}`}>{open[0]}</a>
          {open[1]}
        </p>
      )}
      <p>
        <a href={next}>{text}</a>
      </p>
    </section>
  )
}
