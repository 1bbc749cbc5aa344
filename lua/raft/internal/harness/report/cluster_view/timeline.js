// SPDX-License-Identifier: MIT
//
// timeline.js - in a report, joins the stage with the timeline below it, which
// shows the stage's time as a line. What is picked there moves the stage.

/* global D, Stage, playhead, MARKED, linkedTime, movePlayhead */

const stage = window.stage = Stage.ofPage({ onDraw: movePlayhead });
playhead.seek = t => {
  stage.player.seekTime(t);
  stage.draw();
};
stage.begin();
if (linkedTime !== null) playhead.seek(linkedTime);
else if (D.lost_at > stage.player.playback.from) playhead.seek(D.lost_at);
else if (MARKED.length) {
  playhead.seek(Math.max(...MARKED.map(call => call.to || call.from)));
}
playhead.follows = true;
