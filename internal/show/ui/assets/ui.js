// Sends the form, and puts the server's HTML in place. It computes no figure and words no result.

/** @typedef {HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement} Field */

const TYPING_MS = 150
const PASTING_MS = 600 // each pause uploads the text anew
const KEEPALIVE_CHARACTERS = 8000 // browsers finish requests of up to 64 KiB in all after a reload
const form = document.forms[0]
const byId = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id))
const field = (/** @type {string} */ name) => /** @type {HTMLInputElement} */ (form.elements.namedItem(name))
const all = (/** @type {string} */ selector, /** @type {Element} */ within = form) => /** @type {HTMLElement[]} */ ([...within.querySelectorAll(selector)])
const fieldsOf = (/** @type {Element} */ within) => /** @type {Field[]} */ (all(':is(input, select, textarea)[name]', within))
const cards = /** @type {HTMLFieldSetElement[]} */ (all('.setup'))

/** @type {Map<string, AbortController>} */
const running = new Map()
/** The launch lines that this page has seen, by their ids. @type {Map<string, string>} */
const lines = new Map()
/** The names of the fields that the user has filled. @type {Set<string>} */
const typed = new Set()
/** The names of the fields of a layout that a new card has copied, and which suit only the copied GPU. @type {Set<string>} */
const copied = new Set()
const workloads = /** @type {HTMLSelectElement} */ (byId('workload'))
let timer = 0
let pasted = '' // the id of the text in the box, if it is in use
let editing = '' // the field whose keystrokes make one step of the history

/** @param {string} path @param {BodyInit} body @param {RequestInit} [options] */
async function post(path, body, options) {
  const response = await fetch(path, { method: 'POST', body, ...options, headers: { 'X-Token': localStorage.getItem('token') ?? '' } })
  if (!response.ok) throw new Error(await response.text())
  return response
}

/** Says why a request failed. fetch throws a TypeError if nothing answers. @param {unknown} error */
function reason(error) {
  return error instanceof TypeError ? 'Reprise does not answer. Start reprise ui again, and open the address that it prints.' : /** @type {Error} */ (error).message
}

/** @param {Field} one */
function textOf(one) {
  return one.matches('[type=checkbox]:not(:checked)') ? '' : one.value
}

const encode = (/** @type {Field[]} */ fields) => new URLSearchParams(fields.map(one => [one.name, textOf(one)]))
const fieldsInUse = () => fieldsOf(form).filter(one => !one.closest('.setup:disabled'))

/** Aborting a request kills its simulations, and no late answer can replace a newer one. @param {string} path */
async function ask(path) {
  running.get(path)?.abort()
  const request = new AbortController()
  running.set(path, request)
  try {
    const response = await post(path, encode(fieldsInUse().filter(one => !one.disabled)), { signal: request.signal })
    const reader = /** @type {ReadableStream} */ (response.body).pipeThrough(new TextDecoderStream()).getReader()
    let rest = ''
    for (let chunk = await reader.read(); !chunk.done && !request.signal.aborted; chunk = await reader.read()) {
      const whole = (rest + chunk.value).split('\n')
      rest = whole.pop() ?? ''
      for (const line of whole) show(JSON.parse(line))
    }
  } catch (error) {
    if (request.signal.aborted) return
    byId('headline').replaceChildren(Object.assign(document.createElement('h1'), { textContent: reason(error) }))
    byId('headline').classList.remove('stale')
    if (path === 'fleet') byId('fleet').replaceChildren()
    for (const part of all('.pending')) part.remove()
  }
  if (path === 'answer' && !request.signal.aborted) form.ariaBusy = 'false'
}

/** @param {Record<string, string>} parts */
function show(parts) {
  for (const [id, html] of Object.entries(parts)) {
    const appears = id === 'fleet' && !byId(id).hasChildNodes()
    const wasOpen = byId(id).querySelector('details')?.open ?? false
    byId(id).innerHTML = html
    byId(id).querySelector('details')?.toggleAttribute('open', wasOpen)
    if (appears) byId(id).scrollIntoView({ block: 'nearest' })
    byId(id).classList.remove('stale')
  }
  const faulty = all('[data-faulty]:not(.stale *)').map(mark => mark.dataset.faulty)
  for (const one of fieldsOf(form)) one.ariaInvalid = String(faulty.includes(one.name))
  for (const one of all('details [aria-invalid=true]')) reveal(one)
  for (const card of cards) showDefaults(card)
  if ('file-benchmark' in parts) showPasted()
  if ('upload' in parts) takeDropped()
}

/** Empties the fields that the server has left out of its answer. */
function takeDropped() {
  setFields(new URLSearchParams(all('[data-dropped]')[0]?.dataset.dropped))
  showFields()
  history.replaceState(null, '', address())
}

/** Makes the box show the pasted text that is in use, as after a reload, the Back button or its removal. */
async function showPasted() {
  const id = all('[data-pasted]').find(mark => !mark.closest('.setup:disabled'))?.dataset.pasted ?? ''
  if (id === pasted) return
  pasted = id
  const shownText = field('paste').value
  const text = id && await post('pasted/' + encodeURIComponent(id), '').then(response => response.text(), () => '')
  if (id !== pasted || field('paste').value !== shownText) return
  field('paste').value = text
  if (text) reveal(field('paste'))
}

/** An empty field of a card shows, in grey, what the program has used. @param {HTMLFieldSetElement} card */
function showDefaults(card) {
  const used = new URLSearchParams(all('[data-used]', card)[0]?.dataset.used)
  const otherwise = isDescribed(card) || field(card.name + '.settings').value ? 'not set' : 'default'
  for (const one of fieldsOf(card)) {
    const name = one.name.slice(2)
    const text = used.get(name) || (name === 'gpu' ? 'GPU' : otherwise)
    if (one instanceof HTMLSelectElement && one.options[0].value === '' && one.options[0].text !== text) one.options[0].text = one.value ? otherwise : text
    if (one instanceof HTMLInputElement && one.type === 'text' && name !== 'price') one.placeholder = text
  }
  const router = field(card.name + '.router')
  const replicas = Number.parseFloat(field(card.name + '.instances').value || used.get('instances') || '1')
  const hasChoice = replicas !== 1 || Number(used.get('dp')) > 1
  router.closest('label')?.toggleAttribute('hidden', !hasChoice && !router.value && router !== document.activeElement)
}

/** @param {HTMLFieldSetElement} card */
function isDescribed(card) {
  return Boolean(field(card.name + '.lineid').value || field(card.name + '.files').value)
}

/** Chooses the named workload whose requests the fields describe, if any, and shows its source. */
function showWorkload() {
  const isSet = (/** @type {[string, string]} */ [name, value]) => name === 'pause' || field(name).value === value
  workloads.selectedIndex = [...workloads.options].findLastIndex(option => [...new URLSearchParams(option.value)].every(isSet))
  byId('source').textContent = workloads.selectedOptions[0].dataset.source ?? ''
}

/** Reports whether fields still hold an example, and not what was typed or came from an address or a file. @param {string[]} names */
function holdExample(names) {
  if (names.some(name => typed.has(name))) return false
  return [...workloads.options].some(option => {
    const examples = new URLSearchParams(option.dataset.examples)
    return names.every(name => field(name).value === (examples.get(name) ?? field(name).dataset.example))
  })
}

/** Fills the fields from the chosen workload. One without a think time leaves that of the user. */
function takeWorkload() {
  const values = new URLSearchParams(workloads.value)
  if (!workloads.value) return field('input').select()

  const examples = new URLSearchParams(workloads.selectedOptions[0].dataset.examples)
  if (typed.has('pause') && examples.get('axis') !== 'users') values.delete('pause')

  // A load and its unit change only together.
  const unedited = [['load', 'axis'], ['ttft']].filter(holdExample).flat()
  for (const name of unedited) values.set(name, examples.get(name) ?? '')

  setFields(values)
  changed()
}

/** Hides the fields of other kinds of load, and disables those that other inputs stand in for. */
function showFields() {
  const kind = (field('log').value ? 'log-' : '') + field('axis').value
  for (const part of all('[data-when]')) {
    part.hidden = !part.dataset.when?.split(' ').includes(kind)
    for (const one of fieldsOf(part)) one.disabled = part.hidden
  }
  all('option', field('spread'))[0].textContent = kind === 'batch' ? 'not at all' : 'by 100 %' // the default
  showWorkload()
  for (const unit of all('.unit i')) unit.hidden = /[^\d\s.,kKM]/.test(/** @type {Field} */ (unit.previousSibling).value) // it has its own
  const takesModel = cards.some(card => !card.disabled && (!isDescribed(card) || field(card.name + '.rename').checked))
  field('model').disabled = !takesModel || field('config').value !== ''
  for (const card of cards) {
    card.classList.toggle('has-line', isDescribed(card))
    showDefaults(card)
  }
}

/** The address has only the ids of launch lines and files, since those may hold secrets. */
function address() {
  const matters = (/** @type {Field} */ one) => textOf(one) !== (one.dataset.example ?? '') || 'example' in one.dataset && !one.disabled
  return '?' + encode(fieldsInUse().filter(one => !one.matches('textarea') && matters(one)))
}

function changed({ delay = 0, keepFleet = false, isStep = true } = {}) {
  clearTimeout(timer)
  for (const request of running.values()) request.abort()
  if (!keepFleet) byId('fleet').replaceChildren()
  byId('upload').textContent = ''
  for (const part of all('#headline, #explained, #charts, #commands, .result')) part.classList.add('stale')
  showFields()
  if (isStep && address() !== location.search) history.pushState(null, '', address())
  else history.replaceState(null, '', address())
  editing = ''
  form.ariaBusy = 'true'
  timer = setTimeout(() => ask('answer'), delay)
}

/** @param {HTMLElement} one */
function reveal(one) {
  one.closest('details')?.toggleAttribute('open', true)
  one.closest('label')?.toggleAttribute('hidden', false)
}

/** Gives a field a value. An unknown one stays, so that it is refused and not replaced. @param {string} name @param {string} value */
function setField(name, value) {
  const one = /** @type {Field} */ (field(name))
  if (one instanceof HTMLSelectElement && ![...one.options].some(option => option.value === value)) one.add(new Option(value, value))
  if (one.type === 'checkbox') field(name).checked = value !== ''
  else one.value = value
  copied.delete(name)
  if (value) one.closest('details')?.toggleAttribute('open', true)
  if (name.endsWith('.lineid')) setField(name[0] + '.line', lines.get(value) ?? '')
}

/** Gives fields values, and opens their cards. @param {URLSearchParams} values */
function setFields(values) {
  for (const card of cards.filter(one => one.disabled && values.has(one.name + '.gpu'))) {
    byId('result-' + card.name).replaceChildren()
    card.disabled = false
  }
  for (const [name, value] of values) setField(name, value)
}

/** Makes the form that of the address. */
async function restore() {
  if (location.hash) localStorage.setItem('token', location.hash.slice(1))
  form.ariaBusy = 'true'
  const { search } = location
  const values = new URLSearchParams(search)
  for (const id of cards.map(card => values.get(card.name + '.lineid'))) {
    // If this fails, the answer asks for the line.
    if (id && !lines.get(id)) lines.set(id, await post('kept/' + encodeURIComponent(id), '').then(response => response.text(), () => ''))
  }
  if (search !== location.search) return
  if (!values.has('axis') && (values.has('scale') || values.has('log'))) values.set('axis', 'scale')
  for (const card of cards.slice(1)) card.disabled = !values.has(card.name + '.gpu')
  for (const one of fieldsOf(form)) if (!one.matches('textarea')) setField(one.name, values.get(one.name) ?? one.dataset.example ?? '')
  changed({ isStep: false })
}

/** Gives fields the values that a button holds. A fleet goes into a free card, or else into the last. @param {DOMStringMap} data */
function apply({ set, replaces }) {
  const card = replaces && (cards.find(one => one.disabled)?.name ?? replaces.toLowerCase())
  const values = new URLSearchParams([...new URLSearchParams(set)].map(([name, value]) => [card ? card + name.slice(1) : name, value]))
  setFields(values)
  changed({ keepFleet: Boolean(card) })
  const shown = [...values.keys()].find(name => !field(name).matches('[type=hidden], [type=checkbox], :disabled'))
  field(card ? card + '.gpu' : shown ?? 'pick').focus()
}

/** Has the server keep a launch line. A new one empties the fields that would override it. @param {HTMLFieldSetElement} card */
function takeLine(card) {
  const text = field(card.name + '.line').value
  const id = text.trim() && crypto.randomUUID()
  if (id && !isDescribed(card)) {
    for (const one of fieldsOf(card)) if (!/\.(gpu|price|line|rename|unfitted)$/.test(one.name)) one.value = ''
  }
  field(card.name + '.lineid').value = id
  if (!id) return
  lines.set(id, text)
  post('keep/' + id, text, { keepalive: text.length < KEEPALIVE_CHARACTERS }).catch(error => { byId('upload').textContent = reason(error) })
}

/** Empties what a new value of a card's field has made wrong. @param {string} name */
function clearOutdated(name) {
  const outdated = new Map([['gpu', 'price'], ['engine', 'version'], ['version', 'engine']]).get(name.slice(2))
  const keepsEngine = outdated === 'engine' && !field(name).value
  if (outdated && !keepsEngine) field(`${name[0]}.${outdated}`).value = ''
}

/** The layout of the example or of a copy suits only its own model and GPU. @param {string} name the field that has changed */
function clearForeignLayout(name) {
  copied.delete(name)
  for (const one of copied) if (name === one[0] + '.gpu') setField(one, '')
  const before = new URLSearchParams(location.search)
  const wasExample = (/** @type {string} */ one) => before.get(one) === field(one).dataset.example
  for (const card of cards.filter(one => name === 'model' || name === one.name + '.gpu')) {
    const tp = card.name + '.tp'
    if (!typed.has(tp) && ['model', card.name + '.gpu', tp].every(wasExample)) field(tp).value = ''
  }
}

/** Uploads files, and changes the form once for all. @param {File[]} files @param {{card?: string, isPasted?: boolean}} options */
async function takeFiles(files, { card = '', isPasted = false }) {
  const remarks = []
  const query = new URLSearchParams([['card', card], ...[...typed].map(name => ['typed', name])])
  if (isPasted) query.set('pasted', '')
  for (const file of files) {
    byId('upload').textContent = `Reading ${file.name}…`
    try {
      query.append('id', (await (await post(`upload?name=${encodeURIComponent(file.name)}${isPasted ? '&pasted' : ''}`, file)).json()).id)
    } catch (error) {
      // fetch also throws a TypeError for a file that it cannot read. The next request shows whether Reprise answers.
      remarks.push(error instanceof TypeError ? `${file.name} could not be uploaded. Check that it is a file that you can open.` : reason(error))
    }
  }
  const { set, remark } = await post('take?' + query, encode(fieldsInUse())).then(response => response.json(), error => ({ remark: reason(error) }))
  setFields(new URLSearchParams(set))
  field('pick').value = ''
  if (isPasted) pasted = query.get('id') ?? ''
  if (set || isPasted) changed()
  byId('upload').textContent = [...remarks, remark].join('\n').trim()
  if (byId('upload').textContent) byId('upload').scrollIntoView({ block: 'nearest' })
}

/** Only the button whose text is in the clipboard says so. @param {HTMLElement} [pressed] */
function markCopied(pressed) {
  for (const one of all('.copy')) one.textContent = one === pressed ? 'Copied' : 'Copy'
}

let uploading = Promise.resolve()

/** Drops take turns, so that each sees the files of the one before. @type {(...drop: Parameters<typeof takeFiles>) => void} */
function upload(files, options) {
  uploading = uploading.then(() => takeFiles(files, options))
}

let pasting = 0
function takePasted() {
  clearTimeout(pasting)
  pasting = setTimeout(() => {
    const text = field('paste').value
    upload(text.trim() ? [new File([text], 'pasted.txt')] : [], { isPasted: true })
  }, PASTING_MS)
}

form.addEventListener('input', event => {
  const target = /** @type {HTMLInputElement} */ (event.target)
  if (target.id === 'pick') return upload([...target.files ?? []], {})
  if (target.id === 'paste') return takePasted()
  if (target.id === 'workload') return takeWorkload()
  const name = target.dataset.fills ?? target.name
  if (target.dataset.fills) field(name).value = target.value
  const card = cards.find(one => one.contains(target))
  if (card) clearOutdated(name)
  clearForeignLayout(name)
  if (card && name.endsWith('.line')) takeLine(card)
  typed.add(name)
  const isChosen = target.matches('select, [type=checkbox]')
  changed({ delay: isChosen ? 0 : TYPING_MS, isStep: isChosen || editing !== name })
  editing = name
})

form.addEventListener('click', async event => {
  const target = /** @type {HTMLElement} */ (event.target)
  const free = cards.find(card => card.disabled)
  if (target.dataset.set) {
    apply(target.dataset)
  } else if (target.dataset.lead) {
    const one = field(target.dataset.lead)
    reveal(one)
    one.focus()
    one.click()
  } else if (target.id === 'add' && free) {
    const last = cards.findLast(card => !card.disabled) ?? cards[0]
    setFields(new URLSearchParams(fieldsOf(last).map(one => [free.name + one.name.slice(1), textOf(one)])))
    for (const size of ['tp', 'dp', 'ep', 'pp']) copied.add(`${free.name}.${size}`)
    field(free.name + '.gpu').focus()
    changed()
  } else if (target.matches('.remove')) {
    for (const card of cards) card.disabled ||= card.contains(target)
    byId('add').focus()
    changed()
  } else if (target.id === 'search') {
    ask('fleet')
  } else if (target.id === 'stop') {
    running.get('fleet')?.abort()
    byId('fleet').replaceChildren(/** @type {HTMLTemplateElement} */ (byId('stopped')).content)
    byId('search').focus()
  } else if (target.matches('.copy')) {
    await navigator.clipboard.writeText(target.previousSibling?.textContent?.trim() ?? '')
    markCopied(target)
  }
})

form.addEventListener('submit', event => event.preventDefault())
form.addEventListener('focusin', event => {
  const target = /** @type {HTMLInputElement} */ (event.target)
  editing = ''
  if (target.matches('[name=model], [name$=".gpu"]')) target.select()
  if (target.dataset.fills) target.value = field(target.dataset.fills).value
})
addEventListener('dragover', event => event.preventDefault())
addEventListener('drop', event => {
  if (!event.dataTransfer?.files.length) return
  event.preventDefault()
  upload([...event.dataTransfer.files], { card: cards.find(card => event.composedPath().includes(card))?.name })
})
addEventListener('copy', () => markCopied())
addEventListener('blur', () => markCopied())
addEventListener('popstate', restore)
restore()
