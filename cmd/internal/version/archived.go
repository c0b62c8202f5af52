package version

// archived is the commit and its time in a source archive, separated by a comma. `git archive` fills them in,
// because .gitattributes marks this file with export-subst. In a clone, the placeholder stays.
const archived = "$Format:%H,%cI$"
