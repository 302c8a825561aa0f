/** Buttons and form fields. */
import { type LucideIcon, Search } from 'lucide-react'
import { type ComponentProps, type ReactNode, useId } from 'react'
import { useParameter } from '../lib/location.ts'

export interface ButtonProps extends Omit<ComponentProps<'button'>, 'children'> {
  readonly label: string
  readonly icon?: LucideIcon
  readonly variant?: 'primary' | 'danger' | 'quiet'
  /** The label becomes the tooltip and the accessible name. */
  readonly iconOnly?: boolean
}

export function Button({ label, icon: Icon, variant, iconOnly, onClick, ...props }: ButtonProps) {
  // The second click of a double click would repeat the action, or confirm the dialog that the first has opened.
  const actsOnce = variant === 'primary' || variant === 'danger'
  const naming = iconOnly && { 'aria-label': label, title: label }
  return (
    <button
      type="button"
      className="button"
      data-variant={variant ?? (iconOnly ? 'quiet' : undefined)}
      data-icon-only={iconOnly}
      onClick={(event) => (actsOnce && event.detail > 1 ? event.preventDefault() : onClick?.(event))}
      {...naming}
      {...props}
    >
      {Icon && <Icon />}
      {!iconOnly && label}
    </button>
  )
}

interface FieldProps {
  readonly label: string
  readonly hint?: ReactNode
  readonly isCode?: boolean
}

function Field({ label, hint, children }: FieldProps & { readonly children: (ids: object) => ReactNode }) {
  const id = useId()
  return (
    <div className="field">
      <label htmlFor={id}>{label}</label>
      {children({ id, 'aria-describedby': hint ? `${id}-hint` : undefined })}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  )
}

export function TextField({ label, hint, isCode, ...props }: FieldProps & ComponentProps<'input'>) {
  return (
    <Field label={label} hint={hint}>
      {(ids) => (
        <input
          className={isCode ? 'input code' : 'input'}
          autoComplete="off"
          spellCheck={false}
          {...ids}
          {...props}
        />
      )}
    </Field>
  )
}

export function TextArea({ label, hint, ...props }: FieldProps & ComponentProps<'textarea'>) {
  return (
    <Field label={label} hint={hint}>
      {(ids) => <textarea className="input code" rows={3} spellCheck={false} {...ids} {...props} />}
    </Field>
  )
}

/** A value, or a value with its label. */
export type Option = string | readonly [string, string]

export function SelectField({
  label,
  hint,
  options,
  ...props
}: FieldProps & { readonly options: readonly Option[] } & ComponentProps<'select'>) {
  return (
    <Field label={label} hint={hint}>
      {(ids) => (
        <select className="input" {...ids} {...props}>
          {options
            .map((option) => (typeof option === 'string' ? [option, option] : option))
            .map(([value, text]) => (
              <option key={value} value={value}>
                {text}
              </option>
            ))}
        </select>
      )}
    </Field>
  )
}

export function Checkbox({ label, ...props }: { readonly label: string } & ComponentProps<'input'>) {
  return (
    <label className="checkbox">
      <input type="checkbox" {...props} />
      {label}
    </label>
  )
}

/** Keeps its text in the URL. `useSearchFilter` applies it. */
export function SearchBox({ label }: { readonly label: string }) {
  const [search, setSearch] = useParameter('search')
  return (
    <div className="search">
      <Search />
      <input
        className="input"
        type="search"
        aria-label={label}
        placeholder={label}
        value={search}
        onChange={({ target }) => setSearch(target.value)}
      />
    </div>
  )
}

export function useSearchFilter(): (...texts: readonly (string | null)[]) => boolean {
  const search = useParameter('search')[0].trim().toLowerCase()
  return (...texts) => search === '' || texts.some((text) => text?.toLowerCase().includes(search))
}
