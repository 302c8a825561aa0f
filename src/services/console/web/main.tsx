/** The entry point of the web application. */
import './styles/index.css'
import { QueryClientProvider } from '@tanstack/react-query'
import { createRoot } from 'react-dom/client'
import { Router } from 'wouter'
import { queryClient } from './lib/api.ts'
import { CLUSTER_PATH } from './lib/location.ts'
import { App } from './shell/app.tsx'

createRoot(document.getElementById('root') as HTMLElement).render(
  <QueryClientProvider client={queryClient}>
    <Router base={CLUSTER_PATH}>
      <App />
    </Router>
  </QueryClientProvider>,
)
