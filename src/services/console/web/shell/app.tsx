/** Loads the session, and shows the login or the page that the URL names. */

import { useMutation } from '@tanstack/react-query'
import { SearchX } from 'lucide-react'
import { Component, type ReactNode, useEffect, useRef } from 'react'
import type { SessionView } from '../../api/views.ts'
import { loadSession, sessionStore, useFeatures } from '../lib/api.ts'
import { useSegments } from '../lib/location.ts'
import { closeDialog, DialogHost } from '../ui/dialogs.tsx'
import { Page } from '../ui/layout.tsx'
import { Empty, Failure, Loaded, Loading, UnshownFailures } from '../ui/states.tsx'
import { Toasts } from '../ui/toasts.tsx'
import { LoginPage } from './login.tsx'
import { OutageBanner } from './outage.tsx'
import { isOffered, PAGES, type PageDefinition } from './pages.ts'
import { Sidebar } from './sidebar.tsx'

/** It also catches a script that an upgrade of the console has removed, which a reload fixes. */
class ErrorBoundary extends Component<{ readonly children: ReactNode }, { readonly error: Error | null }> {
  override state = { error: null }

  static getDerivedStateFromError(error: Error) {
    return { error }
  }

  override render(): ReactNode {
    const { error } = this.state
    return error === null ? this.props.children : <Failure error={error} onRetry={() => location.reload()} />
  }
}

function NotFound() {
  return (
    <Page title="Not found">
      <Empty title="This console has no such page" icon={SearchX} />
    </Page>
  )
}

function WithFeature({ page, children }: { readonly page: PageDefinition; readonly children: ReactNode }) {
  return (
    <Loaded query={useFeatures()}>
      {(features) => (isOffered(page, features) ? children : <NotFound />)}
    </Loaded>
  )
}

function Content() {
  const [id = '', name, tab = ''] = useSegments()
  const page = Object.values(PAGES)
    .flat()
    .find((one) => one.id === id)
  if (page === undefined) return <NotFound />
  const content =
    name === undefined ? <page.Index /> : page.Detail ? <page.Detail name={name} tab={tab} /> : <NotFound />
  return page.features ? <WithFeature page={page}>{content}</WithFeature> : content
}

function Shell({ session }: { readonly session: SessionView }) {
  const [id = '', name] = useSegments()
  const place = JSON.stringify([id, name])
  const main = useRef<HTMLElement>(null)
  const shownPlace = useRef(place)
  useEffect(() => {
    // As after loading a page, the keyboard and screen readers continue at its top.
    if (shownPlace.current !== place) {
      main.current?.focus()
      scrollTo(0, 0)
    }
    shownPlace.current = place
    return closeDialog
  }, [place])
  return (
    <div className="shell">
      <a className="skip-link button" href="#main">
        Skip to content
      </a>
      <Sidebar session={session} pageId={id} />
      <main id="main" ref={main} tabIndex={-1}>
        <OutageBanner />
        <UnshownFailures />
        <ErrorBoundary key={place}>
          <Content />
          <DialogHost />
        </ErrorBoundary>
        <Toasts />
      </main>
    </div>
  )
}

export function App() {
  const session = sessionStore.useValue()
  const { mutate: load, error } = useMutation({ mutationFn: loadSession })
  useEffect(() => load(), [load])
  if (session === null) return error === null ? <Loading /> : <Failure error={error} onRetry={() => load()} />
  if (session.state === 'logged-out') return <LoginPage session={session} />
  return <Shell key={session.user} session={session} />
}
