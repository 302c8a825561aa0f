/** The loading, empty and error states of a view, and notices. */
import {
  Ban,
  CircleAlert,
  CircleCheck,
  Inbox,
  Info,
  Lock,
  type LucideIcon,
  SearchX,
  TriangleAlert,
} from 'lucide-react'
import type { ReactNode } from 'react'
import type { Reading } from '../../api/readings.ts'
import { ApiError, failures, type Query, shownFailures } from '../lib/api.ts'
import { duration, UNKNOWN, visible } from '../lib/format.ts'
import { Button } from './controls.tsx'
import type { Tone } from './layout.tsx'

const REASONS_MAX = 3
const TONE_ICONS = { good: CircleCheck, warning: TriangleAlert, bad: CircleAlert, info: Info }
const FAILURES: Readonly<Record<number, readonly [string, LucideIcon]>> = {
  403: ['You are not authorized to see this', Lock],
  404: ['Not found', SearchX],
  501: ['This cluster does not offer this', Ban],
}

export function Notice({
  tone,
  title,
  children,
}: {
  readonly tone: Tone
  readonly title?: string
  readonly children?: ReactNode
}) {
  const Icon = TONE_ICONS[tone]
  return (
    <div className="notice" data-tone={tone} role={tone === 'bad' ? 'alert' : 'status'}>
      <Icon />
      <div>
        {title && <strong>{title}</strong>}
        {children}
      </div>
    </div>
  )
}

export function Empty({
  title,
  icon: Icon = Inbox,
  children,
}: {
  readonly title: string
  readonly icon?: LucideIcon
  readonly children?: ReactNode
}) {
  return (
    <div className="empty">
      <Icon />
      <strong>{title}</strong>
      {children}
    </div>
  )
}

export function Loading() {
  return (
    <div className="loading" role="status" aria-label="Loading">
      <span />
      <span />
      <span />
    </div>
  )
}

export function Failure({
  error,
  onRetry,
}: {
  readonly error: Error
  readonly onRetry?: (() => unknown) | undefined
}) {
  const [title, icon] = FAILURES[error instanceof ApiError ? error.status : 0] ?? [
    'This could not be loaded',
    CircleAlert,
  ]
  return (
    <div role="alert">
      <Empty title={title} icon={icon}>
        <p>{error.message}</p>
        {onRetry && <Button label="Try again" onClick={() => onRetry()} />}
      </Empty>
    </div>
  )
}

interface LoadedProps<Data> {
  /** A whole response, or a part of one. */
  readonly query: Query<Data> | Reading<Data>
  /** For a figure or a cell, which has the reason as its tooltip. */
  readonly isInline?: boolean
  readonly children: (data: Data) => ReactNode
}

/** Shows a value, or why there is none. A stale value is shown with its age. */
export function Loaded<Data>({ query, isInline, children }: LoadedProps<Data>) {
  const { error = null, refetch } = 'refetch' in query ? query : {}
  shownFailures.useItem(error)
  if (query.status === 'loading') return isInline ? UNKNOWN : <Loading />

  const remark = (text: string, reason: string): ReactNode => (
    <span className="remark" data-status={query.status} title={reason}>
      {text}
    </span>
  )
  if (query.status === 'denied' || query.status === 'failed') {
    const isDenied = query.status === 'denied'
    if (isInline) return remark(isDenied ? 'Not authorized' : 'Could not be read', query.reason)
    return <Failure error={error ?? new ApiError(isDenied ? 403 : 503, query.reason)} onRetry={refetch} />
  }

  // The children keep their place, and so their state, when the value becomes stale.
  const age = query.status === 'stale' && { text: `as of ${duration(query.ageMs)} ago`, reason: query.reason }
  return (
    <>
      {age && !isInline && (
        <Notice tone="warning" title={`Shown ${age.text}`}>
          {age.reason}
        </Notice>
      )}
      {children(query.value)}
      {age && isInline && remark(` ${age.text}`, age.reason)}
    </>
  )
}

/** Reports each failed read that no `Loaded` shows, so that a page cannot pass off a missing part as an empty one. */
export function UnshownFailures() {
  const shown = shownFailures.useItems().map(({ message }) => message)
  const unshown = failures.useItems().filter(({ message }) => !shown.includes(message))
  const notice = (tone: Tone, title: string, applies: (status: number) => boolean): ReactNode => {
    const errors = unshown.filter((error) => applies(error instanceof ApiError ? error.status : 0))
    return (
      errors.length > 0 && (
        <Notice tone={tone} title={title}>
          {visible([...new Set(errors.map(({ message }) => message))].slice(0, REASONS_MAX).join(' '))}
        </Notice>
      )
    )
  }
  return (
    <>
      {notice('info', 'You are not authorized to see all of this page', (status) => status === 403)}
      {notice('warning', 'Parts of this page could not be read', (status) => !(status in FAILURES))}
    </>
  )
}
