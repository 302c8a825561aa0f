/** What pages are made of: the header, tabs, cards, figures and badges. */
import { ChevronRight } from 'lucide-react'
import { type ReactNode, useEffect, useId } from 'react'
import { Link } from 'wouter'
import { visible } from '../lib/format.ts'

export type Tone = 'good' | 'warning' | 'bad' | 'info'

interface PageProps {
  readonly title: string
  readonly parent?: { readonly title: string; readonly path: string }
  readonly badges?: ReactNode
  readonly actions?: ReactNode
  readonly children: ReactNode
}

export function Page({ title, parent, badges, actions, children }: PageProps) {
  useEffect(() => {
    document.title = `${visible(title)} · Sluice Console`
  }, [title])
  return (
    <>
      <header className="page-header">
        {parent && (
          <Link href={parent.path} className="breadcrumb">
            {parent.title}
            <ChevronRight />
          </Link>
        )}
        <h1>{visible(title)}</h1>
        {badges}
        <div className="actions">{actions}</div>
      </header>
      {children}
    </>
  )
}

export interface Tab {
  /** The last segment of the path. It is empty for the first tab. */
  readonly id: string
  readonly title: string
  readonly content: ReactNode
}

export function Tabs({
  path,
  current,
  tabs,
}: {
  readonly path: string
  readonly current: string
  readonly tabs: readonly Tab[]
}) {
  const active = tabs.find(({ id }) => id === current) ?? tabs[0]
  return (
    <>
      <nav className="tabs" aria-label="Views">
        {tabs.map((tab) => (
          <Link
            key={tab.id}
            href={tab.id ? `${path}/${tab.id}` : path}
            aria-current={tab === active && 'page'}
          >
            {tab.title}
          </Link>
        ))}
      </nav>
      {active?.content}
    </>
  )
}

interface CardProps {
  readonly title?: string
  /** In the header, after the title. */
  readonly tools?: ReactNode
  readonly children: ReactNode
}

export function Card({ title, tools, children }: CardProps) {
  const id = useId()
  return (
    <section className="card" aria-labelledby={title && id}>
      {(title || tools) && (
        <header>
          {title && <h2 id={id}>{title}</h2>}
          {tools}
        </header>
      )}
      {children}
    </section>
  )
}

export function Figures({ items }: { readonly items: Readonly<Record<string, ReactNode>> }) {
  return (
    <dl className="figures">
      {Object.entries(items).map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  )
}

export function Badge({
  tone,
  children,
}: {
  readonly tone?: Tone | undefined
  readonly children: ReactNode
}) {
  return (
    <span className="badge" data-tone={tone}>
      {children}
    </span>
  )
}

/** A bar beside a number. `share` is from 0 to 1. */
export function Meter({
  share,
  tone,
  children,
}: {
  readonly share: number
  readonly tone?: Tone | undefined
  readonly children: ReactNode
}) {
  return (
    <span className="meter" data-tone={tone}>
      {children}
      <span className="meter-track">
        <span style={{ width: `${Math.min(1, share || 0) * 100}%` }} />
      </span>
    </span>
  )
}
