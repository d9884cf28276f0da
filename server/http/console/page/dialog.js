// The dialog of the page, which shows something or asks before a change.
import { button } from './controls.js'
import { element } from './shared.js'

let dialog

// The first click of a double click may have finished its work, or have opened a dialog under the pointer.
addEventListener('click', (event) => event.detail > 1 && event.target.type === 'submit' && event.preventDefault())

export function closeDialog() {
  dialog?.close()
}

function open(title, content, buttons, onsubmit) {
  closeDialog()
  const heading = element('h2', { id: 'dialog-title' }, ...title)
  const footer = element('div', { className: 'actions' }, ...buttons)
  const form = element('form', { onsubmit }, heading, element('div', { className: 'parts' }, ...content), footer)
  const own = element('dialog', { onclose: () => own.remove() }, form)
  own.setAttribute('aria-labelledby', heading.id)
  document.body.append(own)
  dialog = own
  own.showModal()
  return own
}

export function tell(title, ...content) {
  open(title, content, [button('Close', closeDialog, { autofocus: true })]).classList.add('wide')
}

/** `work` runs when the user agrees. If it fails, the dialog shows why and keeps what was typed. */
export function ask({ title, content, verb = 'Save', isDangerous = false, work }) {
  const problem = element('p', { className: 'bad', role: 'alert' })
  const cancel = button('Cancel', closeDialog, { autofocus: isDangerous })
  const submit = element('button', { type: 'submit', className: isDangerous ? 'primary danger' : 'primary' }, verb)
  const own = open(title, content, [problem, cancel, submit], async (event) => {
    event.preventDefault()
    if (submit.ariaBusy === 'true') return
    submit.ariaBusy = true
    problem.textContent = ''
    try {
      const after = await work()
      own.close()
      after?.()
    } catch (error) {
      problem.textContent = error.message
      if (error.isInDoubt) submit.textContent = `${verb} again`
    }
    submit.ariaBusy = null
  })
  own.addEventListener(
    'keydown',
    ({ key, ctrlKey, metaKey }) => key === 'Enter' && (ctrlKey || metaKey) && submit.click()
  )
}
