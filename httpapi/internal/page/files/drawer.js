// A drawer is a dialog at the side that shows one thing, named by a parameter of the address.

import { change, parameter, watch } from './address.js';

// drawer opens a dialog while a parameter is set. It calls changed with each new value.
export function drawer(dialog, name, changed) {
  watch([name], () => {
    changed(parameter(name));
    if (parameter(name) === '') dialog.close();
    else if (!dialog.open) dialog.showModal();
  });
  dialog.addEventListener('close', () => dialog.open || parameter(name) === '' || change({ [name]: '' }, { step: true }));
  dialog.addEventListener('mousedown', (event) => {
    if (event.target === dialog && event.clientX < dialog.getBoundingClientRect().left) dialog.close();
  });
  dialog.querySelector('.heading button').addEventListener('click', () => dialog.close());
}
