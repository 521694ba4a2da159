// The frame around all pages.

import { Component, render } from 'preact';
import type { ComponentChildren, JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { isLocal, mayChange, token } from './api';
import { CreatePage } from './create';
import { discover, fullName, resources } from './discovery';
import { EventsPage } from './events';
import { lost } from './feed';
import { site } from './findings';
import { Glance } from './glance';
import { Shortcuts } from './keys';
import { chapterOf, CHAPTERS, Everything, linkOf, ListPage, NetworkPage, space, VOLUME_PAGES, VolumePage } from './lists';
import { Login, signOut } from './login';
import { ObjectPage } from './object';
import { closeDialog, openDialog, Problem } from './parts';
import { usePolled } from './poll';
import { pathOf, Route, route } from './route';
import { Search, search } from './search';
import { use } from './store';

function Page({ at }: { at: Route }): JSX.Element {
  const { path, place } = at;
  if (path === '/') return <Glance />;
  if (path === '/network') return <NetworkPage />;
  if (path === '/everything') return <Everything />;
  if (path === '/create') return <CreatePage />;
  if (VOLUME_PAGES.has(path)) return <VolumePage path={path} />;
  if (place?.name) return <ObjectPage key={path} route={at} place={place} />;
  if (place && ['events', 'events.events.k8s.io'].includes(fullName(place))) return <EventsPage place={place} />;
  if (place) return <ListPage key={pathOf({ ...place, ns: '' })} route={at} place={place} />;
  return (
    <p class="none">
      There is no such page. <a href="#/">Back to the cluster</a>
    </p>
  );
}

/** A mistake in one page leaves the others usable. */
class Guard extends Component<{ children: ComponentChildren }, { error?: unknown }> {
  static getDerivedStateFromError = (error: unknown) => ({ error });
  render() {
    return this.state.error ? <Problem error={this.state.error} /> : this.props.children;
  }
}

function Menu({ at }: { at: Route }): JSX.Element {
  const ns = use(space);
  const chapter = at.path === '/network' ? 'Network' : VOLUME_PAGES.has(at.path) ? 'Storage' : chapterOf(at.place)?.title;
  const entries = [
    { title: 'Cluster', link: '#/', on: at.path === '/' },
    ...CHAPTERS.map(({ title, kinds }) => ({
      title,
      link: title === 'Network' ? '#/network' : linkOf(kinds[0]!, ns),
      on: title === chapter,
    })),
    { title: 'Everything', link: '#/everything', on: at.path === '/everything' || (at.place !== undefined && !chapter) },
  ];
  return (
    <nav class="menu" aria-label="Pages">
      <ul>
        {entries.map(({ title, link, on }, index) => (
          <li key={title}>
            <a href={link} data-key={index + 1} aria-current={on ? 'page' : undefined}>
              {title}
            </a>
          </li>
        ))}
      </ul>
    </nav>
  );
}

function App(): JSX.Element {
  const at = use(route);
  const isLost = use(lost) > 0;
  const changes = use(mayChange);
  const name = use(site);
  const main = useRef<HTMLElement>(null);
  useEffect(() => {
    main.current?.scrollTo(0, 0);
    return closeDialog;
  }, [at.path]);
  useEffect(() => {
    document.title = [at.place?.name || at.place?.resource, name, 'mk'].filter(Boolean).join(' - ');
  }, [at.path, name]);
  const credential = use(token);
  const dialog = use(openDialog);
  usePolled(credential || undefined, 60, discover);
  use(resources); // Links depend on them.
  if (!credential) return <Login />;
  return (
    <>
      <button class="skip" onClick={() => main.current?.focus()}>
        To the page
      </button>
      <header>
        <a class="brand" href="#/" title={name}>
          <small>mk</small> {name}
        </a>
        <button class="find" onClick={() => search.set('')}>
          Search<kbd class="wide">Ctrl-K</kbd>
        </button>
        <a class="button" href="#/create" data-key="c">
          Create
        </a>
        {isLost ? (
          <span class="lost" role="status">
            The connection is lost, so this page is stale; trying again
          </span>
        ) : null}
        <label class="switch">
          <input type="checkbox" role="switch" checked={Boolean(changes)} onChange={() => mayChange.set(changes ? '' : 'yes')} />{' '}
          Allow changes
        </label>
        {isLocal ? null : <button onClick={signOut}>Sign out</button>}
        <Shortcuts />
      </header>
      <Search />
      <Menu at={at} />
      {dialog}
      <main tabIndex={-1} ref={main} class={isLost ? 'stale' : undefined}>
        <Guard key={credential + at.path}>
          <Page at={at} />
        </Guard>
      </main>
    </>
  );
}

render(<App />, document.getElementById('app')!);
