/** The loading, empty and error states of a view, and notices. */
import type { UseQueryResult } from '@tanstack/react-query'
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
import { ApiError, isTransient } from '../lib/api.ts'
import { Button } from './controls.tsx'
import type { Tone } from './layout.tsx'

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

export function Failure({ error, onRetry }: { readonly error: Error; readonly onRetry: () => unknown }) {
  const [title, icon] = FAILURES[error instanceof ApiError ? error.status : 0] ?? [
    'This could not be loaded',
    CircleAlert,
  ]
  return (
    <div role="alert">
      <Empty title={title} icon={icon}>
        <p>{error.message}</p>
        <Button label="Try again" onClick={onRetry} />
      </Empty>
    </div>
  )
}

/** During an outage it keeps the last data, and says that it is stale. */
export function Loaded<Data>({
  query,
  children,
}: {
  readonly query: UseQueryResult<Data>
  readonly children: (data: Data) => ReactNode
}) {
  const { data, error } = query
  if (error !== null && (data === undefined || !isTransient(error)))
    return <Failure error={error} onRetry={() => query.refetch()} />
  if (data === undefined) return <Loading />
  return (
    <>
      {error !== null && (
        <Notice
          tone="warning"
          title={`Last updated at ${new Date(query.dataUpdatedAt).toLocaleTimeString()}`}
        >
          {error.message}
        </Notice>
      )}
      {children(data)}
    </>
  )
}
