/** @param {string} query @param {ParentNode} within */
const find = (query, within = document) => /** @type {HTMLElement} */ (within.querySelector(query))

/** @param {string} query @param {ParentNode} within */
const findAll = (query, within = document) => /** @type {HTMLElement[]} */ ([...within.querySelectorAll(query)])

/** @param {string} tag @param {string} className @param {(Node | string)[]} children */
function html(tag, className, ...children) {
  const element = Object.assign(document.createElement(tag), { className })
  element.append(...children)
  return element
}

/** @param {string} tag @param {Record<string, string>} attributes */
function svg(tag, attributes) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag)
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value)
  return element
}

/**
 * A colour of the current theme, by its name in base.css. Only an element's style resolves light-dark().
 * @param {string} name
 */
function colour(name) {
  document.head.style.color = `var(--${name})`
  return getComputedStyle(document.head).color
}

/**
 * Shows what describe returns beside the pointer, while the pointer is on an element.
 * @param {HTMLElement} element @param {(e: PointerEvent) => (Node | string)[]} describe
 */
function onHover(element, describe, leave = () => {}) {
  const tip = html('div', 'tip')
  const hide = () => {
    tip.remove()
    leave()
  }
  element.onpointerdown = element.onpointermove = e => {
    const content = describe(e)
    if (content.length === 0) return hide()
    tip.replaceChildren(...content)
    document.body.append(tip)
    /** @type {(at: number, size: number, room: number) => string} */
    const beside = (at, size, room) => `${at + 14 + size <= room ? at + 14 : Math.max(0, at - 14 - size)}px`
    tip.style.left = beside(e.clientX, tip.offsetWidth, root.clientWidth)
    tip.style.top = beside(e.clientY, tip.offsetHeight, innerHeight)
  }
  element.onpointerleave = e => { if (e.pointerType !== 'touch') hide() } // a finger leaves when it lifts
  addEventListener('pointerdown', hide, { capture: true })
  addEventListener('wheel', hide, { passive: true })
  addEventListener('keydown', hide)
}
