/**
 * Shows the title of a task's bar at once, also under a finger. The browser's own tooltip would come late, and on top.
 * @param {HTMLElement} chart
 */
function describeSteps(chart) {
  onHover(chart, e => {
    const step = /** @type {Element} */ (e.target).closest('g')
    const title = step?.querySelector('title')
    if (step && title) {
      step.ariaLabel = title.textContent
      title.remove()
    }
    return step?.ariaLabel ? [step.ariaLabel] : []
  })
}
