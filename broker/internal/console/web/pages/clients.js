// Connected clients, summed over all brokers.

import { api } from '../lib/api.js'
import { bytes, duration, integer, sum } from '../lib/format.js'
import { list, numeric, paramToggle } from '../ui/table.js'
import { badge, emptyState, pageHeader, row, stats, unreachableNotice } from '../ui/widgets.js'

/** @param {import('../types.js').Client} c */
const isInternal = (c) => c.client_id === 'sluice-console' || c.software === 'sluice 1'

/** @param {import('../lib/page.js').Page} page */
export default (page) => page.show({
  header: () => pageHeader('Clients', 'Open connections to all brokers.'),
  load: () => api('GET /console/clients'),
  body({ clients, unreachable }) {
    const shown = clients.filter((c) => page.params.internal || !isInternal(c))
    return [
      unreachableNotice(unreachable),
      stats({
        Clients: integer(shown.length),
        Connections: integer(sum(shown, (c) => c.connections)),
        Throttled: integer(shown.filter((c) => c.throttled).length),
      }),
      list(page, shown, {
        noun: 'clients',
        tools: paramToggle(page, 'internal', 'Show internal'),
        empty: emptyState('client', 'No clients connected', 'The Brokers page lists the addresses to connect to.'),
        columns: [
          { label: 'Client ID', value: (c) => c.client_id, cell: (c) => row(c.client_id || '–', c.throttled && badge('warn', 'throttled')) },
          { label: 'Software', value: (c) => c.software },
          { label: 'Principal', value: (c) => c.principal },
          { label: 'Host', value: (c) => c.host },
          { label: 'Listener', value: (c) => c.listener },
          numeric('Connections', (c) => c.connections),
          numeric('Sent', (c) => c.bytes_in, bytes),
          numeric('Received', (c) => c.bytes_out, bytes),
          numeric('Age', (c) => Date.now() - c.since_ms, duration),
        ],
      }),
    ]
  },
})
