/** The navigation. A narrow window folds it into a menu. */

import { LogOut, Menu } from 'lucide-react'
import { useState } from 'react'
import { Link } from 'wouter'
import type { SessionView } from '../../api/views.ts'
import { lastKnown, loadSession, logOut, useFeatures } from '../lib/api.ts'
import { visible } from '../lib/format.ts'
import logo from '../logo.svg'
import { Button } from '../ui/controls.tsx'
import { Badge } from '../ui/layout.tsx'
import { ClusterField } from './clusters.tsx'
import { isOffered, PAGES } from './pages.ts'
import { ThemeButton } from './theme.tsx'

export function Brand() {
  return (
    <span className="brand">
      <img src={logo} alt="" />
      Sluice <span>Console</span>
    </span>
  )
}

export function Sidebar({ session, pageId }: { readonly session: SessionView; readonly pageId: string }) {
  const [isOpen, setOpen] = useState(false)
  const features = lastKnown(useFeatures()) ?? []
  const sections = Object.entries(PAGES)
    .map(([section, pages]) => ({
      section,
      pages: pages.filter((page) => isOffered(page, features)),
    }))
    .filter(({ pages }) => pages.length > 0)
  return (
    <aside className="sidebar" data-open={isOpen || undefined}>
      <header>
        <Brand />
        <Button label="Menu" icon={Menu} iconOnly aria-expanded={isOpen} onClick={() => setOpen(!isOpen)} />
      </header>
      <nav aria-label="Pages">
        <ClusterField clusters={session.clusters} />
        {sections.map(({ section, pages }) => (
          <div key={section}>
            <p>{section}</p>
            {pages.map(({ id, title, icon: Icon }) => (
              <Link
                key={id}
                href={`/${id}`}
                aria-current={id === pageId && 'page'}
                onClick={() => setOpen(false)}
              >
                <Icon />
                {title}
              </Link>
            ))}
          </div>
        ))}
      </nav>
      <footer>
        {session.isReadOnly && <Badge tone="warning">Read-only</Badge>}
        <span className="user">{visible(session.user ?? '')}</span>
        <ThemeButton />
        {session.state === 'logged-in' && (
          <Button label="Log out" icon={LogOut} iconOnly onClick={() => logOut().catch(loadSession)} />
        )}
      </footer>
    </aside>
  )
}
