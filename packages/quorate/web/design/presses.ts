// Makes one gesture press a button once, for all buttons of a page.

/**
 * Ignores the second click of a double click, which may hit a button that the first click has revealed, and the
 * repeats of a held Enter key. Buttons within `data-repeats` take every click.
 *
 * Also ignores buttons with `aria-disabled`. Use it for a button that its own action disables, because `disabled`
 * would drop the focus.
 */
export function ignoreRepeatedPresses(): void {
  const ignore = (event: Event): void => {
    event.preventDefault()
    event.stopPropagation()
  }
  const onClick = (event: MouseEvent): void => {
    const button = (event.target as Element).closest('button')
    if (button === null) return
    const isRepeat = event.detail > 1 && button.closest('[data-repeats]') === null
    if (isRepeat || button.getAttribute('aria-disabled') === 'true') ignore(event)
  }
  addEventListener('click', onClick, true)
  addEventListener(
    'keydown',
    (event) => event.repeat && event.key === 'Enter' && ignore(event),
    true,
  )
}
