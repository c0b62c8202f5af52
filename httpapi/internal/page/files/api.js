// Talks to the node that has served the page.

const silence = 6000; // a node that takes longer counts as not answering, although the request goes on
const deadline = 30000; // ends a request or a stream without a sign of life
const retry = 2000;

// Problem is a failed request. Its status is 0 if the node has not answered.
export class Problem extends Error {
  constructor(status, detail) {
    super(detail);
    this.status = status;
  }
}

export const noAnswer = new Problem(0, 'This node does not answer.');

export const asProblem = (error) => (error instanceof Problem ? error : noAnswer);

// isRefusal reports whether the same request would fail again, as long as the cluster does not change.
export const isRefusal = (problem) => problem?.status >= 400 && problem.status < 500;

// Each request with refused credentials opens the browser's prompt again. So after a 401, requests
// fail at once, except for one each minute.
let refusal = null;

export function askForCredentials() {
  refusal = null;
}

// A shadow's link ends in #token=TOKEN. The token leaves the address, and is stored for this origin.
// A cookie would also go to other accounts' ports on the same host.
const tokenItem = 'yakt-shadow-token';
let token = withStorage((storage) => storage.getItem(tokenItem));

function withStorage(use) {
  try {
    return use(localStorage);
  } catch {
    return null; // the browser forbids storage, so the token lasts until a reload
  }
}

function setToken(value) {
  token = value;
  withStorage((storage) => (value ? storage.setItem(tokenItem, value) : storage.removeItem(tokenItem)));
}

function takeTokenFromLink() {
  const linked = new URLSearchParams(location.hash.slice(1)).get('token');
  if (!linked) return;
  setToken(linked);
  history.replaceState(null, '', location.pathname + location.search);
  askForCredentials();
}
takeTokenFromLink();
addEventListener('hashchange', takeTokenFromLink);

async function request(path, query, accept, signal) {
  if (refusal && Date.now() < refusal.until) throw refusal.problem;
  const address = new URL(path, document.baseURI);
  address.username = address.password = ''; // fetch refuses them, and the browser remembers them
  address.search = new URLSearchParams(Object.entries(query).filter(([, value]) => value));
  const headers = { Accept: accept, ...(token && { Authorization: `Bearer ${token}` }) };
  const response = await fetch(address, { headers, cache: 'no-store', signal });
  if (response.ok) return response;
  const body = await response.json().catch(() => null);
  // Without a detail, a proxy has answered in the node's place.
  if (typeof body?.detail !== 'string' && response.status >= 500) throw noAnswer;
  const problem = new Problem(response.status, body?.detail ?? `The answer has the status ${response.status}.`);
  problem.needsLink = response.headers.get('WWW-Authenticate')?.includes('YAKt shadow');
  if (response.status === 401) refusal = { problem, until: Date.now() + 60000 };
  // A controller may have this address by now, and the token would hide the password.
  if (response.status === 401 && !problem.needsLink) setToken(null);
  throw problem;
}

// get returns the JSON of a route, or throws a Problem. Empty parameters are left out.
export async function get(path, query, signal) {
  try {
    return await limited(signal, async (own, alive) => {
      const response = await request(path, query, 'application/json', own);
      const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
      let text = '';
      for (let read; !(read = await reader.read()).done; text += read.value) alive();
      return JSON.parse(text);
    });
  } catch (error) {
    throw asProblem(error);
  }
}

// follow passes each batch of server-sent events to a function, first an empty one. It returns or
// throws when the stream ends, which EventSource would hide. It also returns when more than most
// events arrive at once: nobody can read a flood, and parsing it would block the page.
export function follow(path, query, most, signal, receive) {
  return limited(signal, async (own, alive) => {
    const response = await request(path, query, 'text/event-stream', own);
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    receive([]);
    for (let rest = '', read; !(read = await reader.read()).done;) {
      alive();
      const messages = (rest + read.value).split('\n\n');
      rest = messages.pop();
      if (messages.length > most) return;
      const events = [];
      for (const message of messages) {
        const field = (name) => message.split('\n').find((line) => line.startsWith(`${name}:`))?.slice(name.length + 1);
        if (field('event')?.trim() === 'end') return;
        if (field('data') && !field('event')) events.push(JSON.parse(field('data')));
      }
      if (events.length) receive(events);
    }
  });
}

// limited runs work with a signal that also ends at the deadline. alive puts the deadline off.
async function limited(signal, work) {
  const own = new AbortController();
  const abort = () => own.abort();
  let timer;
  const alive = () => {
    clearTimeout(timer);
    timer = setTimeout(abort, deadline);
  };
  alive();
  signal?.throwIfAborted();
  signal?.addEventListener('abort', abort);
  try {
    return await work(own.signal, alive);
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', abort);
    abort();
  }
}

// Poller loads something again and again, one request at a time, and shows it. After a problem it
// keeps the last value, unless the caller may not see that any more, or it answers an earlier question.
export class Poller {
  value = null;
  problem = null;
  superseded = false; // the value answers an earlier question
  #options;
  #request = null; // in progress
  #timer;
  #wanted = false; // a change may have come too late for the request in progress
  #restUntil = 0;

  // load gets a signal and returns the value. A poller rests in a hidden tab unless it runs always.
  // An element that shows the value is marked as busy while that answers an earlier question.
  constructor({ load, show, every, always = false, element = null }) {
    this.#options = { load, show, every, always, element };
    document.addEventListener('visibilitychange', () => this.soon());
  }

  // ask loads the answer to another question, such as a search or a page.
  ask() {
    this.#setSuperseded(true);
    this.now();
  }

  // now drops the request in progress, and loads the value at once.
  async now() {
    clearTimeout(this.#timer);
    this.#request?.abort();
    const request = this.#request = new AbortController();
    this.#wanted = false;
    const started = performance.now();
    const watchdog = setTimeout(() => request.signal.aborted || this.fail(noAnswer), silence);
    const [value, problem] = await this.#options.load(request.signal).then((v) => [v], (e) => [null, asProblem(e)]);
    clearTimeout(watchdog);
    if (request.signal.aborted) return;
    this.#request = null;
    // A large cluster takes longer to describe, and is asked less often.
    const rest = problem ? retry : Math.min(500 + 10 * (performance.now() - started), 5000);
    this.#restUntil = performance.now() + rest;
    const mayPass = problem && !isRefusal(problem);
    this.#schedule(mayPass || this.#wanted ? rest : Math.max(rest, this.#options.every));
    if (problem) return this.fail(problem);
    this.value = value;
    this.problem = null;
    this.#setSuperseded(false);
    this.#options.show(this);
  }

  // soon loads the value again after the poller's rest.
  soon() {
    if (this.#request) this.#wanted = true;
    else this.#schedule(this.#restUntil - performance.now());
  }

  fail(problem) {
    this.problem = problem;
    if (isRefusal(problem) || this.superseded) this.value = null;
    this.#setSuperseded(false);
    this.#options.show(this);
  }

  #setSuperseded(superseded) {
    this.superseded = superseded;
    this.#options.element?.setAttribute('aria-busy', superseded);
  }

  #schedule(delay) {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => (this.#options.always || !document.hidden) && this.now(), delay);
  }
}
