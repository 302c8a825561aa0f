/** Modal dialogs. They live above the page, so that a refresh of the row that opened one does not close it. */

import { X } from 'lucide-react'
import { type ReactNode, type SyntheticEvent, useId, useLayoutEffect, useRef, useState } from 'react'
import type { Ability } from '../../api/constants.ts'
import { type Query, sessionStore, shownFailures, useDenial } from '../lib/api.ts'
import { visible } from '../lib/format.ts'
import { createStore } from '../lib/store.ts'
import { Button, type ButtonProps, TextField } from './controls.tsx'
import { Notice } from './states.tsx'
import { useSubmission } from './submission.ts'

const current = createStore<ReactNode>(null)

export const openDialog = current.set
export const closeDialog = (): void => current.set(null)

/**
 * Each page mounts a new host before the previous page's dialog closes. The host hides that dialog, because a dialog that has
 * just deleted a topic would request that topic's preview again.
 */
export function DialogHost() {
  const dialog = current.useValue()
  const [previousDialog] = useState(dialog)
  return dialog === previousDialog ? null : dialog
}

interface GuardedProps extends ButtonProps {
  readonly needs?: Ability | undefined
  /** The topic, group or subject. */
  readonly on?: string | undefined
}

/** Without the right, it stays focusable and a press shows the reason, because a tooltip reaches neither keyboards nor touch screens. */
export function GuardedButton({ needs, on, ...props }: GuardedProps) {
  const denial = useDenial(needs, on)
  if (denial === undefined) return <Button {...props} />

  const reason = visible(denial)
  const explanation = (
    <Dialog title={`${props.label}: not allowed`}>
      <p className="dialog-body" role="alert">
        {reason}
      </p>
    </Dialog>
  )
  return <Button {...props} aria-disabled title={reason} onClick={() => openDialog(explanation)} />
}

/** A button that opens the dialog of a change. Read-only mode hides it. */
export function Action({ dialog, ...props }: GuardedProps & { readonly dialog: ReactNode }) {
  return sessionStore.useValue()?.isReadOnly ? null : (
    <GuardedButton {...props} onClick={() => openDialog(dialog)} />
  )
}

interface DialogProps {
  readonly title: string
  readonly shape?: 'wide' | 'drawer' | undefined
  readonly onClose?: () => void
  readonly children: ReactNode
}

export function Dialog({ title, shape, onClose = closeDialog, children }: DialogProps) {
  const id = useId()
  const element = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => {
    const dialog = element.current
    dialog?.showModal()
    dialog?.querySelector<HTMLElement>('form :is(input, select, textarea)')?.focus()
    // Closing returns the focus to the button that opened it.
    return () => dialog?.close()
  }, [])
  const onCancel = (event: SyntheticEvent): void => {
    event.preventDefault()
    onClose()
    // A browser does not let a page refuse a repeated Escape, so a dialog that stays must be opened again.
    if (!event.cancelable) setTimeout(() => element.current?.open === false && element.current.showModal())
  }
  return (
    <dialog ref={element} className="dialog" data-shape={shape} aria-labelledby={id} onCancel={onCancel}>
      <header>
        <h2 id={id}>{visible(title)}</h2>
        <Button label="Close" icon={X} iconOnly onClick={onClose} />
      </header>
      {children}
    </dialog>
  )
}

/** The text of a form's fields, by name. */
export type FormValues = (name: string) => string

interface FormDialogProps extends Omit<DialogProps, 'onClose'> {
  readonly submitLabel: string
  readonly isDestructive?: boolean
  readonly canSubmit?: boolean
  /** A button that tries the form without submitting it. Its result replaces the last submission's error. */
  readonly check?: Pick<ButtonProps, 'label' | 'aria-busy'> & { readonly onClick: () => void }
  /** Escape and the close button then ask before they discard the form. */
  readonly hasChanges?: boolean
  /** It stays in view while the fields scroll. */
  readonly notice?: ReactNode
  /** Resolves to the message of its success, or to null if it has opened another dialog. */
  readonly onSubmit: (values: FormValues, form: FormData) => Promise<string | null>
}

export function FormDialog({
  submitLabel,
  isDestructive,
  canSubmit = true,
  check,
  hasChanges,
  notice,
  onSubmit,
  children,
  ...props
}: FormDialogProps) {
  const submission = useSubmission(
    (form) => onSubmit((name) => String(form.get(name) ?? ''), form),
    closeDialog,
  )
  const [isLeaving, setLeaving] = useState(false)
  return (
    <Dialog {...props} onClose={hasChanges ? () => setLeaving(true) : closeDialog}>
      <form onSubmit={submission.onSubmit}>
        <div className="dialog-body">{children}</div>
        {notice}
        {submission.error && <Notice tone="bad">{submission.error.message}</Notice>}
        {isLeaving && (
          <Notice tone="warning" title="Discard what you have entered?">
            <Button label="Keep editing" onClick={() => setLeaving(false)} />{' '}
            <Button label="Discard" onClick={closeDialog} />
          </Notice>
        )}
        <footer>
          {check && (
            <Button
              {...check}
              disabled={!canSubmit}
              onClick={() => {
                submission.clearError()
                check.onClick()
              }}
            />
          )}
          <Button label="Cancel" onClick={closeDialog} />
          <Button
            type="submit"
            label={submitLabel}
            variant={isDestructive ? 'danger' : 'primary'}
            disabled={!canSubmit}
            aria-busy={submission.isPending}
          />
        </footer>
      </form>
    </Dialog>
  )
}

interface ConfirmProps extends Pick<FormDialogProps, 'title' | 'submitLabel' | 'onSubmit' | 'children'> {
  /** For what loses data: the user must type this name. */
  readonly typedName?: string | undefined
  readonly warning?: ReactNode
  /** What the action destroys. It cannot be confirmed until that is counted, or the count has failed. */
  readonly losses?: Pick<Query<readonly string[]>, 'data' | 'error' | 'isFetching'>
}

function Losses({ data = [], error, isFetching }: NonNullable<ConfirmProps['losses']>) {
  shownFailures.useItem(error)
  if (isFetching) return <Notice tone="info">Counting what this destroys…</Notice>
  if (error) return <Notice tone="warning">What this destroys could not be counted: {error.message}</Notice>
  return data.map((loss) => (
    <Notice key={loss} tone="warning">
      {visible(`${loss.charAt(0).toUpperCase()}${loss.slice(1)}.`)}
    </Notice>
  ))
}

/** Asks before a destructive action. The title names its object. */
export function ConfirmDialog({ typedName, warning, losses, children, ...props }: ConfirmProps) {
  const [typed, setTyped] = useState('')
  return (
    <FormDialog {...props} isDestructive canSubmit={typed === (typedName ?? '') && !losses?.isFetching}>
      <p>{children}</p>
      {losses && <Losses data={losses.data} error={losses.error} isFetching={losses.isFetching} />}
      {warning}
      {typedName !== undefined && (
        <TextField
          label="Type its name to confirm"
          isCode
          placeholder={typedName}
          value={typed}
          onChange={({ target }) => setTyped(target.value)}
        />
      )}
    </FormDialog>
  )
}
